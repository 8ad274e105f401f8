import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'

const DELAY_MS = 3_000
const GAP_MS = 500
/** Their retries span more than the 8 s for which the retry queue lives, plus the 5 s between RabbitMQ's checks. */
const EVENTS = Array.from({ length: 36 }, (_, at) => at)

it('on RabbitMQ 4, the replicated retry queue of a temporary subscription does not expire while it is in use', async () => {
  const broker = await startRealRabbitMq(false, 'conda')
  const mq = connect(`amqp://127.0.0.1:${broker.port}`, { sendTimeoutMs: 120_000 })
  onTestFinished(() => mq.close().then(broker.stop))
  const topic = mq.topic<number>('changed', { replicated: true })
  const retried: number[] = []
  const failOnce = (event, { attempt }) => {
    if (attempt === 1) throw new Error('once')
    retried.push(event)
  }
  await topic.subscribe('page', failOnce, { expiresMs: 5_000, retryDelaysMs: [DELAY_MS] })

  for (const event of EVENTS) {
    await topic.publish(event)
    await sleep(GAP_MS)
  }
  await expect.poll(() => retried.toSorted((a, b) => a - b)).toEqual(EVENTS)
})
