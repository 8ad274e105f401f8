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

it.each([
  ['all requests', {}, 10],
  [
    'requests until their replies fill half of the send buffer',
    { maxWaitingBytes: 70_000, maxUnconfirmedBytes: 70_000 },
    3,
  ],
])('during an alarm a consumer handles %s, and no reply is lost', async (_, options, handled) => {
  const { mq, sender, run, pause, setAlarm, status } = await start(options)
  const replies = range(10).map((at) => sender.queue('q').request(at, { timeoutMs: 2 * ALARM_MS }))
  await pause(500)
  setAlarm('low on disk')
  await run(mq.queue('q').consume((at) => `${at}`.padEnd(10_000)))
  await pause(500)
  expect(status()).toMatchObject({ handled })

  await pause(ALARM_MS)
  setAlarm(undefined)
  expect((await run(Promise.all(replies))).map(Number)).toEqual(range(10))
  await pause(500)
  expect(status()).toMatchObject({ handled: 10, problem: undefined })
})

it('a client that closes during an alarm sends its replies, and returns no handled request', async () => {
  const { mq, sender, run, pause, setAlarm, count } = await start()
  const replies = Promise.all(range(3).map((at) => sender.queue('q').request(at)))
  await pause(500)
  setAlarm('low on disk')
  await run(mq.queue('q').consume((body) => body))
  await pause(500)
  const closed = mq.close()
  await pause(10_000)
  expect(await count('q')).toBe(0)
  setAlarm(undefined)
  await run(closed)
  expect(await run(replies)).toEqual(range(3))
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
