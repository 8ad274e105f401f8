import { expect, it, onTestFinished, vi } from 'vitest'
import { VirtualBroker } from './virtual-broker.ts'

const DELAY_MS = 1_000
/** Lifetime of the retry queue after a declaration. */
const LIFETIME_MS = 6_000

const range = (count) => Array.from({ length: count }, (_, at) => at)

async function start(options = {}) {
  // A single server warns of replicated queues.
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const broker = new VirtualBroker('temporary')
  await broker.start()
  const mq = broker.client()
  onTestFinished(() => broker.until(mq.close()))
  const topic = mq.topic('changed')
  const retried = []
  const failOnce = (event, { attempt }) => {
    if (attempt === 1 && event === 'blocks') broker.server.broker.setAlarm('low on disk')
    if (attempt === 1) throw new Error('once')
    retried.push(event)
  }
  await broker.until(
    topic.subscribe('page', failOnce, { expiresMs: 1_000, retryDelaysMs: [DELAY_MS], ...options }),
  )
  return { broker, mq, topic, retried }
}

const STEADY_MS = range(30).map(() => 300)
const AT_EXPIRY_MS = range(20).flatMap((at) => [LIFETIME_MS + 1_000, LIFETIME_MS - 10 + at])

it.each([
  ['for longer than its retry queue lives', STEADY_MS, false],
  ['around the moment when its retry queue expires', AT_EXPIRY_MS, false],
  ['for longer than its replicated retry queue lives', STEADY_MS, true],
  ['around the moment when its replicated retry queue expires', AT_EXPIRY_MS, true],
])('a temporary subscription retries each of the events that fail %s', async (_when, gapsMs, replicated) => {
  const { broker, topic, retried } = await start({ replicated })
  for (const [event, gapMs] of gapsMs.entries()) {
    await broker.until(broker.pause(gapMs))
    await broker.until(topic.publish(event))
  }
  await broker.until(broker.pause(2 * DELAY_MS))
  expect(retried).toEqual(range(gapsMs.length))
})

it('a temporary subscription keeps a retry that a blocked broker takes shortly before the retry queue expires', async () => {
  const { broker, topic, retried } = await start()
  await broker.until(topic.publish('first'))
  await broker.until(broker.pause(800))
  await broker.until(topic.publish('blocks'))
  await broker.until(broker.pause(4_700))
  broker.server.broker.setAlarm(undefined)
  await broker.until(broker.pause(2 * DELAY_MS))
  expect(retried).toEqual(['first', 'blocks'])
})

it('the dead letters of a temporary subscription outlive it by default, in an ordinary queue', async () => {
  const { broker, mq, topic } = await start({ retryDelaysMs: [] })
  await broker.until(topic.publish('failed'))
  await broker.until(broker.pause(100))
  await broker.until(mq.close())
  await broker.until(broker.pause(600_000))

  const [reader, dead] = [broker.client(), []]
  await broker.until(reader.queue('changed:page.dead').consume((event) => void dead.push(event)))
  await broker.until(broker.pause(100))
  await broker.until(reader.close())
  expect(dead).toEqual(['failed'])
})

it('deadExpiresMs counts from the last dead letter, also after the queue has expired once', async () => {
  const { broker, mq, topic } = await start({ retryDelaysMs: [], deadExpiresMs: 5_000 })
  for (const [event, gapMs] of [4_000, 6_000, 4_000, 4_000].entries()) {
    await broker.until(topic.publish(event))
    await broker.until(broker.pause(gapMs))
  }

  const dead = []
  await broker.until(
    mq.queue('changed:page.dead', { declare: false }).consume((event) => void dead.push(event)),
  )
  await broker.until(broker.pause(100))
  expect(dead).toEqual([2, 3])
})

it.each([
  [{ deadExpiresMs: 5_000 }, 'unless expiresMs is given'],
  [{ expiresMs: 1_000, deadExpiresMs: 4_999 }, 'deadExpiresMs'],
  [{ expiresMs: 1_000, deadExpiresMs: 5_000, maxLength: 10 }, "use whenFull 'drop-oldest'"],
  [{ expiresMs: 1_000, deadExpiresMs: 5_000, keepExpired: true }, 'none with keepExpired'],
])('a subscription with %j is refused', async (options, advice) => {
  const { topic } = await start()
  await expect(topic.subscribe('other', () => {}, options)).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining(advice),
  })
})
