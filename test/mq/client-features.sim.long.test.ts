import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { below, seededRandom } from '../../sim/simulator/index.ts'
import { connect, type MessageContext } from '../../src/mq/index.ts'
import { partitionOf } from '../../src/mq/topology/partitions.ts'
import { effort } from '../effort.ts'
import { VirtualBroker } from './virtual-broker.ts'

const DAY_MS = 24 * 3_600_000
const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

async function started(seed: string): Promise<VirtualBroker> {
  const broker = new VirtualBroker(seed)
  await broker.start()
  return broker
}

/** Lets virtual time pass until the condition holds. */
async function until(broker: VirtualBroker, isMet: () => boolean): Promise<void> {
  for (let polls = 0; !isMet(); polls++) {
    expect(polls).toBeLessThan(1_000)
    await broker.until(broker.pause(100))
  }
}

describe('a delayed message', () => {
  it.each([1, 1_000, 86_399_001, 2 ** 24 * 1_000 - 1_000, 366 * DAY_MS])(
    'of %i ms survives power cuts, and arrives within a second of its time',
    async (delayMs) => {
      const broker = await started('delay')
      const { clock } = broker.server.time
      const sender = broker.client()
      await broker.until(sender.queue('reminders').send('declares', { delayMs, expiresMs: 0 }))
      await broker.until(broker.pause(300))
      const dueMs = clock.wallMs() + delayMs
      await broker.until(sender.queue('reminders').send('x', { delayMs, expiresMs: 2_000 }))
      await broker.until(sender.close())
      // The power is off until shortly before the end of each wait.
      let [leftMs, hopMs] = [Math.ceil(delayMs / 1_000) * 1_000, dueMs - delayMs]
      for (let waitMs = 2 ** 24 * 1_000; waitMs >= 1_000; waitMs /= 2) {
        if (waitMs > leftMs) continue
        leftMs -= waitMs
        hopMs += waitMs
        broker.crash('powerCut')
        broker.server.time.jumpWall(Math.max(0, hopMs - 900 - clock.wallMs()))
        await broker.start()
        if (leftMs > 0) await broker.until(broker.pause(1_200))
      }
      const [seen, dead] = [[] as number[], [] as unknown[]]
      const mq = broker.client()
      const onDead = (error: unknown) => void dead.push(error)
      await broker.until(
        mq.queue('reminders').consume(() => void seen.push(clock.wallMs() - dueMs), { onDead }),
      )
      await until(broker, () => seen.length > 0 && dead.length > 0)
      expect(seen).toHaveLength(1)
      expect(seen[0]).toBeGreaterThanOrEqual(0)
      expect(seen[0]).toBeLessThan(1_500)
      expect(dead).toMatchObject([{ code: 'MQ_MESSAGE_EXPIRED' }])
      await broker.until(mq.close())
    },
  )
})

describe('an ordered queue', () => {
  it('maps keys to partitions as stored messages expect', () => {
    expect(['a', 'order-1', '订单'].map((key) => partitionOf(key, 64))).toEqual([3, 47, 51])
  })

  it('spreads its partitions evenly over the processes', async () => {
    const broker = await started('spread')
    const clients = range(4).map(() => broker.client())
    const owners = new Map<number, number>()
    for (const [at, mq] of clients.entries())
      await broker.until(
        mq
          .queue('steps', { ordered: true })
          .consume((_, { key }) => void owners.set(partitionOf(key!, 8), at)),
      )
    const queue = clients[0]!.queue('steps', { ordered: true })
    for (const _ of range(8)) {
      await broker.until(Promise.all(range(32).map((key) => queue.send(0, { key: `${key}` }))))
      await broker.until(broker.pause(1_100))
    }
    expect([...owners.values()].sort()).toEqual([0, 0, 1, 1, 2, 2, 3, 3])
    await broker.until(Promise.all(clients.map((mq) => mq.close())))
  })

  it.each([
    [8, 7],
    [8, 5],
    [16, 5],
    [2, 3],
  ])(
    'gives shares of %i partitions that differ by at most one to %i processes, and then moves none',
    async (partitions, count) => {
      const broker = await started('shares')
      const clients = range(count).map(() => broker.client())
      const queues = clients.map((mq) => mq.queue('steps', { ordered: true, partitions }))
      const owners: number[] = []
      for (const [at, queue] of queues.entries())
        await broker.until(
          queue.consume((_, { key }) => void Object.assign(owners, { [partitionOf(key!, partitions)]: at })),
        )
      const keys = range(partitions).map(
        (at) => `${range(500).find((key) => partitionOf(`${key}`, partitions) === at)}`,
      )
      const traffic = async (seconds: number): Promise<string> => {
        for (const _ of range(seconds)) {
          await broker.until(Promise.all(keys.map((key) => queues[0]!.send(0, { key }))))
          await broker.until(broker.pause(1_000))
        }
        return owners.join()
      }

      const settled = await traffic(25)
      const shares = range(count).map((at) => owners.filter((owner) => owner === at).length)
      expect([Math.min(...shares), Math.max(...shares)]).toEqual([
        Math.floor(partitions / count),
        Math.ceil(partitions / count),
      ])
      for (const _ of range(4)) expect(await traffic(1)).toBe(settled)
      await broker.until(Promise.all(clients.map((mq) => mq.close())))
    },
  )

  it('stops a partition when a failing key fills the prefetch window', async () => {
    const broker = await started('window')
    const mq = broker.client()
    const queue = mq.queue<string>('steps', { ordered: true, partitions: 1 })
    for (const body of ['a1', 'b1', 'a2', 'b2']) await broker.until(queue.send(body, { key: body[0]! }))
    const seen: string[] = []
    const handle = (body: string, { attempt }: MessageContext) => {
      if (body === 'a1' && attempt === 1) throw new Error('once')
      seen.push(body)
    }
    await broker.until(queue.consume(handle, { prefetch: 2, concurrency: 1, retryDelaysMs: [10_000] }))
    await broker.until(broker.pause(9_000))
    expect(seen).toEqual(['b1'])
    await until(broker, () => seen.length === 4)
    expect(seen).toEqual(['b1', 'a1', 'a2', 'b2'])
    await broker.until(mq.close())
  })

  it('dead-letters a message that keeps crashing its consumer, and then continues with its key', async () => {
    const broker = await started('poison')
    const sender = broker.client()
    const options = { ordered: true, partitions: 2 }
    for (const body of ['poison', 'next'])
      await broker.until(sender.queue('steps', options).send(body, { key: 'a' }))
    const seen: unknown[] = []
    for (let crashes = 0; !seen.includes('next'); crashes++) {
      expect(crashes).toBeLessThan(10)
      const [mq, before] = [broker.client({ drainTimeoutMs: 0 }), seen.length]
      const handle = (body: unknown) =>
        seen.push(body) && body === 'poison' ? new Promise(() => {}) : undefined
      const onDead = (error: unknown) => void seen.push((error as { code: string }).code)
      await broker.until(mq.queue('steps', options).consume(handle, { retryDelaysMs: [1, 1], onDead }))
      await broker.until(broker.pause(500))
      expect(seen.length).toBeGreaterThan(before)
      for (const link of broker.network.links) if (!link.closed) link.reset()
      await broker.until(mq.close())
    }
    expect(seen).toEqual([...range(4).map(() => 'poison'), 'MQ_CONSUMER_CRASHED', 'next'])
    await broker.until(sender.close())
  })

  it('skips no message of a key when connections break, the broker loses power and consumers pause', async () => {
    for (let seed = 0; seed < Math.ceil(12 * effort); seed++) {
      const [broker, random] = [await started(`order ${seed}`), seededRandom(`faults ${seed}`)]
      const clients = range(3).map(() => broker.client())
      const [next, faults] = [range(6).map(() => 0), [] as string[]]
      const handle = async (n: number, { key, redelivered }: MessageContext) => {
        const at = Number(key)
        if (n > next[at]! || (n < next[at]! && !redelivered)) faults.push(`seed ${seed}: ${n} of ${key}`)
        await broker.pause(below(random, 100))
        if (below(random, 8) === 0) throw new Error('by chance')
        next[at] = Math.max(next[at]!, n + 1)
      }
      const queues = clients.map((mq) => mq.queue<number>('steps', { ordered: true, partitions: 4 }))
      const retryDelaysMs = range(20).map(() => 30)
      const consumers = await broker.until(
        Promise.all(queues.map((queue) => queue.consume(handle, { retryDelaysMs }))),
      )
      const sent = []
      for (const n of range(20)) {
        sent.push(...next.map((_, key) => queues[0]!.send(n, { key: `${key}` })))
        await broker.until(broker.pause(below(random, 200)))
        const [fault, links] = [below(random, 10), broker.network.links.filter((link) => !link.closed)]
        if (fault < 3) links[below(random, links.length || 1)]?.reset()
        else if (fault < 6) void consumers[fault - 3]![below(random, 2) ? 'pause' : 'resume']()
        else if (fault === 6) {
          broker.crash('powerCut')
          await broker.start()
        }
      }
      await broker.until(Promise.all([...sent, ...consumers.map((consumer) => consumer.resume())]))
      await until(broker, () => next.every((n) => n === 20))
      expect(faults).toEqual([])
      await broker.until(Promise.all(clients.map((mq) => mq.close())))
    }
  })
})

it('a standalone server says once that a replicated queue has one copy', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const broker = await started('one copy')
  const mq = broker.client()
  for (const name of ['a', 'b']) await broker.until(mq.queue(name, { replicated: true }).send(1))
  expect(warn.mock.calls).toEqual([[expect.stringContaining('one copy'), { type: 'FenbuReplication' }]])
  expect(mq.status.replicas).toBe(1)
  await broker.until(mq.close())
})

describe('invalid options are refused before anything is sent', () => {
  const mq = connect('amqp://127.0.0.1:1')

  it.each([
    [{}, { delayMs: -1 }],
    [{}, { delayMs: 0.5 }],
    [{}, { delayMs: 367 * DAY_MS }],
    [{}, { at: new Date(Number.NaN) }],
    [{}, { at: new Date(Date.now() / 1_000) }],
    [{}, { at: Date.now() as never }],
    [{}, { at: new Date(), delayMs: 1 }],
    [{}, { delayMs: 1, priority: 1 }],
    [{}, { key: 'a' }],
    [{ ordered: true }, undefined],
    [{ ordered: true }, { key: '' }],
    [{ ordered: true }, { key: 7 as never }],
    [{ ordered: true }, { key: 'a', delayMs: 1 }],
    [{ ordered: true }, { key: 'a', at: new Date() }],
  ])('%j with %j', async (options, send) => {
    const refusal = { code: 'OPTION_INVALID' }
    await expect(mq.queue('q', options).send(1, send)).rejects.toMatchObject(refusal)
    await expect(mq.topic('t', options).publish(1, send)).rejects.toMatchObject(refusal)
  })

  it.each([
    { partitions: 4 },
    { ordered: true, partitions: 65 },
    { whenFull: 'refuse' },
    { maxLength: 0 },
    { maxLength: 1, whenFull: 'drop-oldest', keepExpired: true },
    { maxLength: 1, whenFull: 'dead-letter', keepExpired: false },
    { replicated: true, arguments: { 'x-queue-type': 'classic' } },
    { replicated: true, declare: false },
  ] as const)('a queue with %j', (options) => {
    expect(() => mq.queue('q', options)).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
  })

  it('a delayed request, a subscription that refuses, and an empty batch', async () => {
    for (const call of [
      () => mq.queue('q').request(1, { delayMs: 1 }),
      () => mq.topic('t').subscribe('s', () => {}, { maxLength: 1, whenFull: 'refuse' as never }),
      () => mq.queue('q').consumeBatches(() => {}, { batchSize: 0 }),
    ])
      await expect(call()).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})
