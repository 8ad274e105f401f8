import { describe, it, vi } from 'vitest'
import { startCrashableClient } from '../crashing-consumer.ts'
import { type ClientScene, QUORUM } from './scene.ts'

const BODIES = ['a', 'b', 'c']
/** More than a message that crashes its consumers survives with the default delays. */
const LOSSES = 6

/** The part of the client's contract on connections that a living consumer loses, as in a rolling restart of a cluster. */
export function describeLostConnections(name: string, scene: ClientScene): void {
  const { open, fresh, publishRaw, expect, onTestFinished } = scene

  /** A process whose handlers run until their signal aborts, or until `seen.isUp`. */
  async function startWorker(queue, args, kind, seen) {
    const client = await startCrashableClient(scene.broker.port)
    onTestFinished(() => client.close())
    const worker = { ...client, running: 0 }
    const handle = async (bodies, contexts) => {
      for (const { attempt } of contexts) seen.attempts.add(attempt)
      if (seen.isUp) return void seen.handled.push(...bodies)
      worker.running += bodies.length
      await new Promise((resolve) => contexts[0].signal.addEventListener('abort', resolve))
      worker.running -= bodies.length
      throw contexts[0].signal.reason
    }
    const options = { retryDelaysMs: [], onDead: (error) => void seen.dead.push(error) }
    const source = client.mq.queue(queue, { arguments: args })
    await (kind === 'batches'
      ? source.consumeBatches(handle, { ...options, batchSize: BODIES.length, batchWaitMs: 60_000 })
      : source.consume((body, context) => handle([body], [context]), {
          ...options,
          concurrency: BODIES.length,
        }))
    return worker
  }

  describe.concurrent(`${name}: lost connections in a row`, () => {
    it.each([
      ['messages', 1, {}],
      ['batches', 1, {}],
      ['messages', 2, QUORUM],
    ])('neither isolate nor dead-letter the %s of %i process(es)', async (kind, processes, args) => {
      const queue = open().queue(fresh(), { arguments: args })
      for (const body of BODIES) await queue.send(body)
      const seen = { isUp: false, handled: [], attempts: new Set(), dead: [] }
      const running = (worker, count) => expect.poll(() => worker.running, { interval: 5 }).toBe(count)
      const workers = []
      while (workers.length < processes) {
        workers.push(await startWorker(queue.name, args, kind, seen))
        await running(workers[0], BODIES.length)
      }

      for (let loss = 1; loss <= LOSSES; loss++) {
        const [holder, next] = [workers[(loss - 1) % processes], workers[loss % processes]]
        holder.disconnect()
        await running(holder, 0)
        // Another process takes the messages before the survivor can withdraw anything.
        if (next !== holder) await running(next, BODIES.length)
        holder.reconnect()
        await running(next, BODIES.length)
      }
      seen.isUp = true
      for (const worker of workers) worker.disconnect()
      workers[0].reconnect()

      await expect.poll(() => seen.handled.toSorted()).toEqual(BODIES)
      expect(seen).toMatchObject({ attempts: new Set([1]), dead: [] })
    })
  })

  describe.concurrent(`${name}: a crash marker that release 0.2.0 has left`, () => {
    it('counts its runs as attempts, and is deleted with the message', async () => {
      const [queue, marker] = ['marked-by-0.2.0', 'marked-by-0.2.0.run.1de6bbfd85b5']
      const confirmed = vi.fn()
      const channel = await open().channel({ confirmed })
      const args = new Map(Object.entries({ 'x-queue-type': 'classic', 'x-expires': 86_400_000 }))
      await channel.call('queue.declare', { queue: marker, durable: true, arguments: args })
      await channel.call('confirm.select')
      for (const type of ['shared', 'isolated'])
        channel.publish({ exchange: '', routingKey: marker }, new Uint8Array(0), { type, deliveryMode: 2 })
      await expect.poll(() => confirmed.mock.calls.some(([tag]) => tag === 2)).toBe(true)
      await publishRaw(queue, 'x', {})
      await channel.get(queue)
      await channel.close()

      const attempts = []
      const mq = open()
      const consumer = await mq.queue(queue).consume((_, { attempt }) => void attempts.push(attempt))
      await expect.poll(() => attempts).toEqual([3])
      await consumer.close()
      const declared = (await mq.channel()).call('queue.declare', { queue: marker, passive: true })
      await expect(declared).rejects.toMatchObject({ code: 'MQ_NOT_FOUND' })
    })
  })
}
