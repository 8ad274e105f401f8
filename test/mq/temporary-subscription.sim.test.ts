import { expect, it, onTestFinished } from 'vitest'
import { VirtualBroker } from './virtual-broker.ts'

const DELAY_MS = 1_000
/** Lifetime of the retry queue after a declaration. */
const LIFETIME_MS = 6_000

const range = (count) => Array.from({ length: count }, (_, at) => at)

async function start() {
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
  await broker.until(topic.subscribe('page', failOnce, { expiresMs: 1_000, retryDelaysMs: [DELAY_MS] }))
  return { broker, topic, retried }
}

it.each([
  ['for longer than its retry queue lives', range(30).map(() => 300)],
  [
    'around the moment when its retry queue expires',
    range(20).flatMap((at) => [LIFETIME_MS + 1_000, LIFETIME_MS - 10 + at]),
  ],
])('a temporary subscription retries each of the events that fail %s', async (_when, gapsMs) => {
  const { broker, topic, retried } = await start()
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
