import { expect, it } from 'vitest'
import { describeManagedPlan, open, printDefinitions } from './managed-plan.ts'

const plan = describeManagedPlan('conda')

it.each([
  ['classic', 'quorum'],
  ['quorum', 'classic'],
])('queues keep working when the default type changes from %s to %s', async (before, after) => {
  const { api, name, url } = await plan()
  const received = []
  for (const type of [before, after]) {
    await api('PUT', `vhosts/${name}`, { default_queue_type: type })
    const mq = open(url)
    await mq.topic('created').subscribe('mailer', (event) => void received.push(event))
    await mq.topic('created').publish(type)
    await mq.queue('steps', { ordered: true, partitions: 2 }).send(1, { key: 'k' })
    await expect.poll(() => received).toContain(type)
    await mq.close()
  }

  const other = open(url).queue('steps', { ordered: true, partitions: 1 })
  await expect(other.send(1, { key: 'k' })).rejects.toMatchObject({ code: 'MQ_PARTITIONS_MISMATCH' })
})

it('dead letters survive any number of looks under the definitions, also if quorum is the default type', async () => {
  const { api, name, url } = await plan()
  await api('PUT', `vhosts/${name}`, { default_queue_type: 'quorum' })
  await api('POST', 'definitions', await printDefinitions({ user: name, virtualHost: name }))
  const mq = open(url)
  const channel = await mq.channel()

  for (const queue of ['jobs (eu).dead', 'created:mailer.dead']) {
    await mq.queue(queue, { declare: false }).send(1)
    for (let looks = 0; looks < 25; looks++) {
      await expect.poll(() => channel.get(queue)).toBeDefined()
      channel.send('basic.nack', { deliveryTag: 0, multiple: true, requeue: true })
    }
  }
})
