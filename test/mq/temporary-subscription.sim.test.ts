import { expect, it, onTestFinished } from 'vitest'
import { VirtualBroker } from './virtual-broker.ts'

const DELAY_MS = 20_000

// The retry queue expires 25 s after its last declaration. The gaps put a retry before, just before and after that time.
it.each([500, 6_000, 24_900, 60_000])(
  'a temporary subscription retries events that fail %i ms apart',
  async (gapMs) => {
    const broker = new VirtualBroker('temporary')
    await broker.start()
    const mq = broker.client()
    onTestFinished(() => broker.until(mq.close()))
    const topic = mq.topic('changed')
    const retried = []
    const failOnce = (event, { attempt }) => {
      if (attempt === 1) throw new Error('once')
      retried.push(event)
    }
    await broker.until(topic.subscribe('page', failOnce, { expiresMs: 1_000, retryDelaysMs: [DELAY_MS] }))

    const events = Array.from({ length: gapMs < 1_000 ? 20 : 4 }, (_, at) => at)
    for (const event of events) {
      await broker.until(topic.publish(event))
      await broker.until(broker.pause(gapMs))
    }
    await broker.until(broker.pause(DELAY_MS + 1_000))
    expect(retried).toEqual(events)
  },
)
