import { expect, it } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import { dataWhere, startConsole } from './client.ts'
import { diskAlarm, openWorld } from './situations.ts'

/** At the default interval of two seconds. */
const POLLS_IN_AN_HOUR = 1_800
/** Three times the default delivery limit of RabbitMQ 4. */
const READS = 60
const BODIES = ['"a"', '"b"', '"c"']

it('on RabbitMQ 4, an hour of polls leaves dead letters undelivered, and repeated reading loses none', async () => {
  const { url, managementPort } = await sharedRabbitMq('conda')
  const client = await closing(Promise.resolve(connect(url)))
  const channel = await client.channel()
  expect(client.status.broker).toMatch(/^RabbitMQ 4\./)
  const fill = async (queue) => {
    await channel.call('queue.declare', {
      queue,
      durable: true,
      arguments: new Map([['x-queue-type', 'quorum']]),
    })
    for (const body of BODIES)
      channel.publish({ exchange: '', routingKey: queue }, Buffer.from(body), { deliveryMode: 2 })
    await expect.poll(() => depth(queue)).toBe(BODIES.length)
  }
  const depth = async (queue) => (await channel.call('queue.declare', { queue, passive: true })).messageCount
  for (const queue of ['polled.dead', 'read.dead', 'unprotected.dead']) await fill(queue)
  const management = `http://guest:guest@127.0.0.1:${managementPort}`
  const page = await startConsole(['--mq', url, '--management', management, '--poll-ms', '10', '--write'])

  let polls = 0
  const isLast = ({ dead }) => dead === BODIES.length && ++polls === POLLS_IN_AN_HOUR
  await Promise.all([
    dataWhere(page.watch('queue', { name: 'polled' }), isLast),
    dataWhere(page.watch('overview'), () => polls === POLLS_IN_AN_HOUR),
  ])
  for (const body of BODIES) {
    const message = await channel.get('polled.dead')
    expect([Buffer.from(message.body).toString(), message.method.fields.redelivered]).toEqual([body, false])
  }

  for (let read = 0; read < READS; read++) {
    await expect.poll(() => depth('read.dead')).toBe(BODIES.length)
    expect(await page.act('read-dead-letters', { queue: 'read' })).toMatchObject({ read: BODIES.length })
    // Shows that this broker does drop a message that is read without the protection.
    const plain = await client.channel()
    await plain.get('unprotected.dead')
    await plain.close()
  }
  await expect.poll(() => depth('read.dead')).toBe(BODIES.length)
  expect(await depth('unprotected.dead')).toBeLessThan(BODIES.length)
}, 480_000)

it("shows RabbitMQ's disk alarm", async () => {
  const world = await openWorld('own-broker')
  const page = await startConsole(world.flags)
  const clear = await diskAlarm(world)
  await expect
    .poll(page.problems)
    .toMatchObject([{ code: 'disk-alarm', node: expect.stringContaining('@localhost') }])
  await clear()
  await expect.poll(page.problems).toEqual([])
})

it('warns instead of hanging when an alarm blocks the copy of a dead letter near its delivery limit', async () => {
  const world = await openWorld('own-broker')
  const channel = await world.app.mq.channel()
  const fields = { queue: 'a.dead', durable: true, arguments: new Map([['x-queue-type', 'quorum']]) }
  const depth = async () => (await channel.call('queue.declare', fields)).messageCount
  await depth()
  channel.publish({ exchange: '', routingKey: 'a.dead' }, Buffer.from('1'), { deliveryMode: 2 })
  const page = await startConsole([...world.flags, '--write', '--timeout-ms', '5000'])
  const clear = await diskAlarm(world)
  const read = async () => {
    await expect.poll(depth).toBe(1)
    return await page.act('read-dead-letters', { queue: 'a' })
  }
  for (let count = 0; count < 10; count++) expect(await read()).toMatchObject({ read: 1 })
  expect(await read()).toMatchObject({
    message: expect.stringMatching(/resource alarm.*may make the broker drop it/),
  })
  await clear()
  await expect.poll(async () => (await page.act('read-dead-letters', { queue: 'a' })).read).toBeGreaterThan(0)
  expect(await page.stop()).toEqual([0, null])
})
