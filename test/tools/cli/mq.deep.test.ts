import { expect, it, onTestFinished } from 'vitest'
import { realRabbitMqInstalled, startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { useMq } from './mq.ts'

it('does the same with RabbitMQ and its management plugin (apt-get install --no-install-recommends rabbitmq-server)', async () => {
  expect(realRabbitMqInstalled).toBe(true)
  const broker = await startRealRabbitMq(true)
  onTestFinished(() => broker.stop())
  await useMq(broker)
})
