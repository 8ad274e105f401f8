import { expect, it } from 'vitest'
import { emittedWarnings } from './emitted-warnings.ts'
import { virtualScene } from './virtual-scene.ts'

const range = (length) => Array.from({ length }, (_, at) => at)
/** Longer than the time limit of a publish. */
const ALARM_MS = 70_000

async function start(options = {}) {
  const scene = await virtualScene('alarm')
  const { broker, client, run } = scene
  const mq = client(options)
  const count = async (queue) => {
    const channel = await run(mq.channel())
    return (await run(channel.call('queue.declare', { queue, passive: true }))).messageCount
  }
  return {
    ...scene,
    mq,
    count,
    sender: client(),
    warnings: emittedWarnings(),
    status: () => mq.status.consumers[0],
    setAlarm: (reason) => broker.server.broker.setAlarm(reason),
  }
}

function failEven(number) {
  if (number % 2 === 0) throw new Error('failed')
}

it.each([
  ['retries', {}, [1]],
  ['dead letters', {}, []],
  ['dead letters of an ordered queue', { ordered: true, partitions: 1 }, []],
])(
  'a consumer drains during an alarm, and publishes its %s once afterwards',
  async (_, layout, retryDelaysMs) => {
    const { mq, sender, run, pause, setAlarm, status, count, warnings } = await start()
    for (const at of range(6))
      await run(sender.queue('q', layout).send(at, layout.ordered && { key: `${at}` }))
    setAlarm('low on disk')
    await run(mq.queue('q', layout).consume(failEven, { concurrency: 1, retryDelaysMs, onDead() {} }))
    await pause(500)
    expect(status()).toMatchObject({ handled: 3, problem: expect.stringMatching(/^3 failed .*low on disk/) })
    expect(warnings).toMatchObject([{ type: 'FenbuConsumer' }])

    await pause(ALARM_MS)
    setAlarm(undefined)
    await pause(1_000)
    expect(status()).toMatchObject({ handled: 3, dead: 3, problem: undefined })
    expect(await count('q.dead')).toBe(3)
  },
)

it.each([
  ['q', {}],
  ['q.part.0', { ordered: true, partitions: 1 }],
])('a consumer of %s that closes during an alarm waits for its copies', async (name, layout) => {
  const { mq, sender, run, pause, setAlarm, count } = await start()
  await run(sender.queue('q', layout).send(0, layout.ordered && { key: 'k' }))
  setAlarm('low on disk')
  const consumer = await run(mq.queue('q', layout).consume(failEven, { retryDelaysMs: [] }))
  await pause(500)
  const closed = consumer.close()
  await pause(10_000)
  setAlarm(undefined)
  await run(closed)
  expect([await count(name), await count('q.dead')]).toEqual([0, 1])
})

it('a consumer that ends during an alarm leaves its unanswered requests to the next one', async () => {
  const { mq, sender, run, pause, setAlarm } = await start({ drainTimeoutMs: 0 })
  const replies = Promise.all(range(3).map((at) => sender.queue('q').request(at)))
  await pause(500)
  setAlarm('low on disk')
  await run(mq.queue('q').consume((body) => body))
  await pause(500)
  await run(mq.close())

  setAlarm(undefined)
  await run(sender.queue('q').consume((body) => body))
  expect(await run(replies)).toEqual(range(3))
})

it('the copies of held messages leave room in the send buffer', async () => {
  const { mq, sender, run, pause, setAlarm, status } = await start({
    maxWaitingBytes: 70_000,
    maxUnconfirmedBytes: 70_000,
  })
  for (const _ of range(10)) await run(sender.queue('q').send('0'.repeat(10_000)))
  setAlarm('low on disk')
  await run(mq.queue('q').consume(failEven, { retryDelaysMs: [] }))
  await pause(500)
  expect(status().problem).toMatch(/^10 failed/)
  expect(mq.status.sending.messages).toBe(4)

  setAlarm(undefined)
  await pause(5_000)
  expect(status()).toMatchObject({ dead: 10, problem: undefined })
})

it('a message near its delivery limit does not stop the others during an alarm', async () => {
  const { mq, sender, run, pause, setAlarm, collect } = await start()
  const layout = { replicated: true, arguments: { 'x-delivery-limit': 2 } }
  for (const body of ['returned', 'new']) await run(sender.queue('q', layout).send(body))
  const channel = await run(sender.channel())
  await run(channel.get('q'))
  await run(channel.close())

  setAlarm('low on disk')
  const seen = await collect(mq.queue('q', layout))
  await pause(500)
  expect(seen).toEqual(['new'])
  setAlarm(undefined)
  await pause(500)
  expect(seen).toEqual(['new', 'returned!'])
})
