import { expect, it } from 'vitest'
import { startManaged } from './admin/api.ts'
import { logged } from './logged.ts'

it('raises an alarm while imported objects leave no room for those of clients', async () => {
  const [raised, cleared] = [logged('alarm.raised'), logged('alarm.cleared')]
  // A virtual host starts with six exchanges.
  const queues = Array.from({ length: 10 }, (_, at) => ({ vhost: '/', name: `q${at}` }))
  const { api } = await startManaged({ mq: { maxObjects: 16 }, definitions: { queues } })
  await expect.poll(() => raised).toMatchObject([{ resource: 'amqp_objects' }])

  await api('DELETE queues/%2F/q0')
  await expect.poll(() => cleared).toMatchObject([{ resource: 'amqp_objects' }])
})
