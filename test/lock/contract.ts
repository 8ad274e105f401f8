import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setImmediate as nextTick } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { entryOf } from '../../src/lock/core/index.ts'
import { connect, type FencedLease, type Lease, type Locks, type LocksOptions } from '../../src/lock/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { SessionPool } from '../../src/lock/session/session-pool.ts'
import { NODE_WORLD } from '../../src/lock/world.ts'
import type { FenbuError } from '../../src/platform/base/index.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { programPath } from '../built-package.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { redisClientOf } from './redis-client.mjs'

/** A server of one engine, for the lock contract of all engines. */
export interface LockServer {
  readonly url: string
  /** Whether exclusive locks have fencing tokens. */
  readonly fences: boolean
  /** Whether requests that one process makes at a time arrive in their order. */
  readonly keepsOrder: boolean
  /** Arguments of an ioredis client that is handed in instead of the URL; see `redisClientOf`. */
  readonly client?: object
  stop(): Promise<void>
}

export function describeLocks(
  engineName: string,
  start: () => Promise<LockServer>,
  { oneAddress = true } = {},
): void {
  describe(`locks on ${engineName}`, () => {
    let server: LockServer
    const opened: Locks[] = []
    let names = 0
    const name = (): string => `sku/${names++} 键盘`
    const clients = []
    const target = () => {
      if (server.client === undefined) return server.url
      clients.push(redisClientOf(server.client))
      return { redis: clients.at(-1) }
    }
    /** Locks that the engine sees as another process. */
    const open = (options: LocksOptions = {}): Locks<Lease> => {
      const locks = connect(target(), options)
      opened.push(locks)
      return locks
    }

    const openSession = async () => {
      const engine = openEngine(target(), undefined)
      const sessions = new SessionPool(engine, NODE_WORLD)
      onTestFinished(() => sessions.close().then(() => engine.close()))
      return (await sessions.get(30_000)).engine
    }
    /** Waits until the queue has that many entries. */
    const queued = async (queue: string, entries: number): Promise<void> => {
      const session = await openSession()
      await expect.poll(() => session.list(queue)).toHaveLength(entries)
    }

    beforeAll(async () => {
      server = await start()
    })

    // The clients of all tests together would exceed the connections of a shared MySQL.
    afterEach(async () => {
      await Promise.all(opened.splice(0).map((locks) => locks.close()))
    })

    afterAll(async () => {
      for (const client of clients) client.disconnect()
      await server?.stop()
    })

    it('reports its version when it is examined', async () => {
      const { version, findings } = await examine(server.url)
      expect(version, JSON.stringify(findings)).toMatch(/\d+\.\d+/)
    })

    it('grants a lock to one holder at a time, in FIFO order', async () => {
      const sku = name()
      const [a, b, c] = [open(), open({ ttlMs: 9_000 }), open({ ttlMs: 8_000 })]
      const first = await a.lock(sku)
      expect(first.isHeld()).toBe(true)
      expect(first.remainingMs()).toBeGreaterThan(0)
      const { order, noting } = arrivals()
      const second = b.lock(sku).then(noting('b'))
      await queued(`lock:${sku}`, 2)
      const third = c.lock(sku).then(noting('c'))
      await queued(`lock:${sku}`, 3)
      expect(order).toEqual([])
      await first.close()
      expect(first.isHeld()).toBe(false)
      await (await second).close()
      await (await third).close()
      expect(order).toEqual(['b', 'c'])
    })

    it('gives tokens that rise from holder to holder, or none where they could repeat', async () => {
      const sku = name()
      const tokens: (FencedLease['token'] | undefined)[] = []
      for (const locks of [open(), open({ ttlMs: 9_000 }), open()]) {
        const lease = await locks.lock(sku)
        tokens.push((lease as Partial<FencedLease>).token)
        await lease.close()
      }
      if (!server.fences) expect(tokens).toEqual([undefined, undefined, undefined])
      else {
        const [first, second, third] = tokens.map((token) => token!)
        expect(new Set(tokens.map((token) => token!.domain)).size).toBe(1)
        expect(second!.value).toBeGreaterThan(first!.value)
        expect(third!.value).toBeGreaterThan(second!.value)
      }
    })

    it('removes a waiter that gives up', async () => {
      const sku = name()
      const locks = open()
      const held = await locks.lock(sku)
      const abort = new AbortController()
      const waits = [
        open().lock(sku, { timeoutMs: 0 }),
        open().lock(sku, { timeoutMs: 30 }),
        open().lock(sku, { signal: abort.signal }),
      ].map((wait) => failure(wait))
      expect(await waits[0]).toMatchObject({ code: 'LOCK_TIMEOUT', outcome: 'not-executed' })
      // On a busy machine the time may be over before there was an answer.
      expect((await waits[1])!.code).toMatch(/^LOCK_(TIMEOUT|UNREACHABLE)$/)
      abort.abort(new Error('no longer'))
      expect(await waits[2]).toMatchObject({ message: 'no longer' })
      await held.close()
      await (await open().lock(sku)).close()
    })

    it('adds the entry of a try-lock only if it is granted', async () => {
      const session = await openSession()
      const newEntry = (label) => entryOf(randomBytes(8).toString('hex'), label)
      for (const [ahead, label, isGranted] of [
        [[], 'exclusive', true],
        [['exclusive'], 'exclusive', false],
        [['exclusive'], 'shared', false],
        [['shared'], 'exclusive', false],
        [['shared', 'shared'], 'shared', true],
        [['shared', 'exclusive'], 'shared', false],
        [['permit2'], 'permit2', true],
        [['permit2', 'permit2'], 'permit2', false],
        [['permit2'], 'permit3', false],
      ] as const) {
        const queue = name()
        for (const each of ahead) await session.enqueue(queue, newEntry(each))
        const entry = newEntry(label)
        // The second call is a retry after a lost reply.
        for (const _ of [1, 2]) {
          const { entries } = await session.enqueue(queue, entry, { isTry: true })
          expect(entries.at(-1).id === entry.id, `${label} behind ${ahead}`).toBe(isGranted)
        }
        expect(await session.list(queue)).toHaveLength(ahead.length + Number(isGranted))
      }
    })

    it('grants what is free to concurrent try-locks, whatever was refused before', async () => {
      const sku = name()
      const clients = [open(), open({ ttlMs: 9_000 })]
      const now = { timeoutMs: 0 }
      for (const [attempt, granted] of [
        [(locks) => locks.lock(sku, now), 1],
        [(locks) => locks.lockShared(sku, now), 8],
        [(locks) => locks.permit(sku, 3, now), 3],
      ] as const)
        for (const _ of [1, 2, 3]) {
          const outcomes = await Promise.allSettled(
            Array.from({ length: 8 }, (_, at) => attempt(clients[at % 2])),
          )
          const refusals = outcomes.flatMap(({ reason }) => reason?.code ?? [])
          expect(refusals).toEqual(Array(8 - granted).fill('LOCK_TIMEOUT'))
          await Promise.all(outcomes.map(({ value }) => value?.close()))
        }
    })

    it('admits readers together and writers alone, in FIFO order', async () => {
      const sku = name()
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      const readers = [await a.lockShared(sku), await b.lockShared(sku)]
      expect(readers.map((reader) => (reader as Partial<FencedLease>).token)).toEqual([undefined, undefined])
      const { order, noting } = arrivals()
      const writer = a.lock(sku).then(noting('writer'))
      expect(await failure(b.lock(sku, { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
      await untilRefused(() => b.lockShared(sku, { timeoutMs: 0 }))
      const late = b.lockShared(sku).then(noting('reader'))
      await readers[0]!.close()
      await readers[1]!.close()
      await (await writer).close()
      await (await late).close()
      expect(order).toEqual(['writer', 'reader'])
    })

    it('gives out as many permits as there are', async () => {
      const printer = name()
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      const permits = [await a.permit(printer, 2), await b.permit(printer, 2)]
      let most = 0
      let using = 0
      const jobs = Array.from({ length: 8 }, async (_, at) => {
        const permit = await (at % 2 ? a : b).permit(printer, 2)
        most = Math.max(most, ++using)
        await new Promise(setImmediate)
        using--
        await permit.close()
      })
      expect(await failure(a.permit(printer, 2, { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
      await Promise.all(permits.map((permit) => permit.close()))
      await Promise.all(jobs)
      expect(most).toBeLessThanOrEqual(2)
    })

    it('refuses another number of permits while the semaphore is in use', async () => {
      const printer = name()
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      const owner = {}
      const first = await a.permit(printer, 1, { owner })
      const refused = { code: 'LOCK_PERMITS_DIFFER', outcome: 'not-executed' }
      await expect(b.permit(printer, 2)).rejects.toMatchObject({
        ...refused,
        message: expect.stringMatching(/permits is 2.* in use with 1/),
      })
      await expect(a.permit(printer, 2, { owner })).rejects.toMatchObject(refused)
      expect(first.isHeld()).toBe(true)
      await first.close()
      const both = [await b.permit(printer, 2), await a.permit(printer, 2)]
      await Promise.all(both.map((permit) => permit.close()))
    })

    it('gives a freed permit to the next in the queue, though the one before it keeps its own', async () => {
      const printer = name()
      const locks = open()
      const [first, second] = [await locks.permit(printer, 2), await locks.permit(printer, 2)]
      const waiting = [locks.permit(printer, 2), locks.permit(printer, 2)]
      await queued(`permit:${printer}`, 4)
      await first.close()
      const third = await Promise.race(waiting)
      await second.close()
      const all = await Promise.all(waiting)
      expect(all.map((permit) => permit.isHeld())).toEqual([true, true])
      expect(all).toContain(third)
      await Promise.all(all.map((permit) => permit.close()))
    })

    it('takes several locks or none, without deadlocks', async () => {
      const [x, y] = [name(), name()]
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      const all = async (locks: Locks, names: readonly string[]): Promise<void> => {
        for (let turn = 0; turn < 5; turn++) {
          const joint = await locks.lockAll(names)
          expect(joint.leases.map((lease) => lease.name)).toEqual(names)
          expect(joint.isHeld()).toBe(true)
          await joint.close()
          expect(joint.signal.aborted).toBe(true)
        }
      }
      await Promise.all([all(a, [x, y]), all(b, [y, x])])
      const held = await a.lock(y)
      expect(await failure(b.lockAll([x, y], { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
      await (await a.lock(x, { timeoutMs: 0 })).close()
      await held.close()
    })

    it('takes no free lock for a joint try-lock that a held one refuses', async () => {
      const [free, busy] = [name(), name()].sort()
      const locks = open()
      await locks.lock(busy, { owner: locks })
      await (await locks.lockAll([free, busy], { timeoutMs: 0, owner: locks })).close()
      const refused = failure(locks.lockAll([free, busy], { timeoutMs: 0 }))
      expect((await locks.lock(free, { timeoutMs: 0 })).isHeld()).toBe(true)
      expect(await refused).toMatchObject({ code: 'LOCK_TIMEOUT' })
    })

    it('is reentrant for its owner, and free for others only when the last lease is closed', async () => {
      const sku = name()
      const locks = open()
      const owner = {}
      const [outer, inner] = [
        await locks.lock(sku, { owner }),
        await locks.lock(sku, { owner, timeoutMs: 0 }),
      ]
      await outer.close()
      await outer.close()
      expect([outer.isHeld(), inner.isHeld()]).toEqual([false, true])
      expect(await failure(locks.lock(sku, { owner: {}, timeoutMs: 0 }))).toMatchObject({
        code: 'LOCK_TIMEOUT',
      })
      await inner.close()
      await (await locks.lock(sku, { owner: {}, timeoutMs: 0 })).close()
    })

    it('grants a lock to each of a hundred waiters once', async () => {
      const sku = name()
      const held = await open().lock(sku)
      const order: number[] = []
      const locks = open()
      const waiting = Array.from({ length: 100 }, async (_, at) => {
        const lease = await locks.lock(sku, { timeoutMs: 60_000 })
        order.push(at)
        await lease.close()
      })
      await held.close()
      await Promise.all(waiting)
      const asked = Array.from({ length: 100 }, (_, at) => at)
      expect(server.keepsOrder ? order : order.toSorted((a, b) => a - b)).toEqual(asked)
    })

    it('elects one leader, and the next when it resigns or is gone', async () => {
      const leaderLock = name()
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      const terms: string[] = []
      let elected: () => void = () => {}
      const isLeading = new Promise<void>((resolve) => {
        elected = resolve
      })
      const first = a.lead(leaderLock, async (term) => {
        terms.push('a')
        elected()
        await new Promise((resolve) => term.signal.addEventListener('abort', resolve))
        term.signal.throwIfAborted()
      })
      await isLeading
      const second = b.lead(leaderLock, async () => terms.push('b'))
      const ended = failure(first)
      await a.close()
      expect(await second).toBe(2)
      expect(await ended).toMatchObject({ code: 'LOCK_CLOSED' })
      expect(terms).toEqual(['a', 'b'])
      expect(await failure(b.lead(leaderLock, () => Promise.reject(new Error('cannot'))))).toMatchObject({
        message: 'cannot',
      })
    })

    it('gives each process a worker id with an exclusive time range', async () => {
      const space = name()
      const [a, b] = [open(), open({ ttlMs: 9_000 })]
      if (!server.fences) {
        expect(await failure(a.workerNumber(space))).toMatchObject({ code: 'LOCK_NOT_FENCED' })
        return
      }
      const [first, second] = [
        await a.workerNumber(space, { count: 2 }),
        await b.workerNumber(space, { count: 2 }),
      ]
      expect([first.number, second.number].sort()).toEqual([0, 1])
      expect(await failure(a.workerNumber(space, { count: 2, timeoutMs: 20 }))).toMatchObject({
        outcome: 'not-executed',
      })
      const untilMs = Date.now() + 500
      await Promise.all([first.reserve(untilMs - 100), first.reserve(untilMs), first.reserve(untilMs - 200)])
      expect(first.reservedUntilMs).toBe(untilMs)
      await first.close()
      const third = await b.workerNumber(space, { count: 2 })
      expect(third).toMatchObject({ number: first.number, freeFromMs: untilMs, reservedUntilMs: untilMs })
      expect(Date.now()).toBeGreaterThanOrEqual(untilMs)
      expect(await failure(first.reserve(untilMs + 1_000))).toMatchObject({ code: 'LOCK_LOST' })
      expect(first.reservedUntilMs).toBe(untilMs)
      await third.reserve(untilMs + 100)
    })

    it('passes a lock to the next waiter after the TTL of its dead holder', async () => {
      const sku = name()
      const holder = fork(programPath('test/lock/dying-process.mjs'), [
        JSON.stringify(server.client ?? server.url),
        sku,
        '1000',
      ])
      await once(holder, 'message')
      const waiting = open().lock(sku, { timeoutMs: 50_000, ttlMs: 100_000 })
      holder.kill('SIGKILL')
      await (await waiting).close()
    })

    it('goes to a waiter whose notification is lost', async () => {
      const sku = name()
      const held = await open().lock(sku)
      const engine = openEngine(target(), undefined)
      const openOriginal = engine.open.bind(engine)
      engine.open = async (ttlMs) =>
        Object.assign(await openOriginal(ttlMs), { waitFor: () => new Promise(() => {}) })
      const waiter = new QueueLocks(engine, LOCK_DEFAULTS)
      opened.push(waiter)
      const waiting = waiter.lock(sku, { timeoutMs: 50_000 })
      await queued(`lock:${sku}`, 2)
      await held.close()
      await (await waiting).close()
    })

    if (oneAddress)
      it('goes to a waiter whose connections have all fallen silent', async () => {
        const sku = name()
        const relay = await startRelay(server.url)
        const waiter = connect(relay.url, { ttlMs: 3_000 })
        onTestFinished(() => waiter.close().then(relay.close))
        const held = await open().lock(sku)
        await waiter.ready()
        const leading = waiter.lead(sku, async () => 'elected')
        await queued(`lock:${sku}`, 2)
        relay.silenceConnections()
        await held.close()
        expect(await leading).toBe('elected')
      })

    it('renews an entry ahead of a backlog of other requests', async () => {
      const session = await openSession()
      const own = { queue: name(), entry: { id: '0123456789abcdef', kind: 'exclusive' } } as const
      await session.enqueue(own.queue, own.entry)
      const renew = () => session.renewEntries?.([own])[0] ?? session.renew().then(() => true)
      await renew()

      const overtakesBacklog = async () => {
        let answered = 0
        const backlog = Array.from({ length: 600 }, () => session.list(own.queue).then(() => answered++))
        expect(await renew()).toBe(true)
        const hasOvertaken = answered < backlog.length
        await Promise.all(backlog)
        return hasOvertaken
      }
      // One slow fsync can delay a renewal beyond all the reads, but a renewal that waits behind them is last every time.
      // Redis answers the whole backlog within one round trip; renewals.interop.test.ts blocks its connection instead.
      if (server.fences) await expect.poll(overtakesBacklog).toBe(true)
      else await overtakesBacklog()
    })

    if (oneAddress)
      it('grants the first lock after a stall, in which its lease has ended and its connections were closed', async () => {
        const relay = await startRelay(server.url)
        let stalledMs = 0
        const clock = { monotonicMs: () => performance.now(), wallMs: () => Date.now() + stalledMs }
        const locks = new QueueLocks(openEngine(relay.url, undefined), LOCK_DEFAULTS, {
          ...NODE_WORLD,
          clock,
        })
        // On ZooKeeper, this client keeps their shared connection open, as the other modules of an application do.
        const other = connect(relay.url)
        onTestFinished(() => Promise.all([locks.close(), other.close()]).then(relay.close))
        await other.ready()
        await (await locks.lock(name())).close()

        relay.dropConnections()
        stalledMs = 60_000
        expect((await locks.lock(name())).isHeld()).toBe(true)
      })

    if (oneAddress)
      it('releases lost leases of every kind without waiting for an unreachable engine', async () => {
        const relay = await startRelay(server.url)
        let suspendedMs = 0
        const clock = { monotonicMs: () => performance.now(), wallMs: () => Date.now() + suspendedMs }
        const locks = new QueueLocks(openEngine(relay.url, undefined), LOCK_DEFAULTS, {
          ...NODE_WORLD,
          clock,
        })
        onTestFinished(() => locks.close())
        const leases = [
          await locks.lock(name()),
          await locks.lockShared(name()),
          await locks.permit(name(), 2),
          await locks.lockAll([name(), name()]),
          ...(server.fences ? [await locks.workerNumber(name())] : []),
        ]
        await relay.close()
        suspendedMs = 60_000
        expect(leases.filter((lease) => lease.isHeld())).toEqual([])
        const released = Promise.all(leases.map((lease) => lease.close())).then(() => 'released')
        expect(await Promise.race([released, nextTick('waiting')])).toBe('released')
      })

    it('lets a process exit by itself once it has closed its locks, whatever was in flight', async () => {
      const sku = name()
      await open().lock(sku)
      const standby = fork(programPath('test/lock/closing-process.mjs'), [
        JSON.stringify(server.client ?? server.url),
        sku,
      ])
      onTestFinished(() => standby.kill())
      const [[codes], exit] = await Promise.all([once(standby, 'message'), once(standby, 'exit')])
      expect(new Set(codes)).toEqual(new Set(['LOCK_CLOSED']))
      expect(exit).toEqual([0, null])
    })

    it('frees what it held when it is closed', async () => {
      const sku = name()
      const locks = open()
      const lease = await locks.lock(sku)
      const waiting = failure(locks.lock(sku))
      await locks.close()
      expect(lease.signal.reason).toMatchObject({ code: 'LOCK_RELEASED' })
      expect(await waiting).toMatchObject({ code: 'LOCK_CLOSED' })
      expect(await failure(locks.lock(sku))).toMatchObject({ code: 'LOCK_CLOSED' })
      expect(await (await open().lock(sku, { timeoutMs: 0 })).close()).toBeUndefined()
    })
  })
}

/** Records the order in which callers got their leases. */
function arrivals(): { readonly order: string[]; noting(who: string): (lease: Lease) => Lease } {
  const order: string[] = []
  const noting = (who: string) => (lease: Lease) => {
    order.push(who)
    return lease
  }
  return { order, noting }
}

async function untilRefused(attempt: () => Promise<Lease>): Promise<void> {
  await expect
    .poll(async () => {
      const lease = await attempt().catch(() => undefined)
      await lease?.close()
      return lease
    })
    .toBeUndefined()
}

export async function failure(promise: Promise<unknown>): Promise<FenbuError> {
  return await promise.then(
    () => {
      throw new Error('expected a failure')
    },
    (reason: unknown) => reason as FenbuError,
  )
}
