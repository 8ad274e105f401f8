import { expect, onTestFinished } from 'vitest'
import { VirtualBroker } from './virtual-broker.ts'

/** Starts a broker on virtual time for one test, and returns the helpers that drive it and its clients. */
export async function virtualScene(seed: string) {
  const broker = new VirtualBroker(seed)
  await broker.start()
  const clients = []
  onTestFinished(() => broker.until(Promise.all(clients.map((one) => one.close()))))
  const client = (options = {}, clockAheadMs = 0) =>
    clients[clients.push(broker.client(options, '', clockAheadMs)) - 1]
  const run = (work) => broker.until(work)
  const pause = (ms) => run(broker.pause(ms))
  const until = async (isMet) => {
    for (let polls = 0; !isMet(); polls++) {
      expect(polls).toBeLessThan(1_000)
      await pause(100)
    }
  }
  /** Consumes the queue into the returned list, with `!` after a flagged body. */
  const collect = async (queue, options = {}) => {
    const seen = []
    await run(
      queue.consume((body, { redelivered }) => void seen.push(`${body}${redelivered ? '!' : ''}`), options),
    )
    return seen
  }
  return { broker, client, run, pause, until, collect }
}
