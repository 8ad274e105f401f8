import { randomUUID } from 'node:crypto'
import { checkFunction, checkOptions, invalidOption, wholeNumberOption } from '../base/index.ts'
import { runningCall } from '../rpc/internal.ts'
import { acquire } from './acquisition.ts'
import { Candidate } from './candidate.ts'
import {
  type Additions,
  agreeOnLayout,
  checkName,
  lockError,
  type PlaceKind,
  RecordCounter,
  type Records,
  type SharedCounter,
} from './core/index.ts'
import { Ending } from './ending.ts'
import { Hold } from './hold.ts'
import { jointLease } from './joint-lease.ts'
import type { FencedLease, Lease } from './lease.ts'
import type { LockEngine } from './lock-session.ts'
import type { JointLease, Locks } from './locks.ts'
import {
  type LockOptions,
  type ResolvedLockOptions,
  type ResolvedLocksOptions,
  resolveLockOptions,
} from './options.ts'
import { OwnedHolds } from './owned-holds.ts'
import { Patience } from './patience.ts'
import { Sessions } from './sessions.ts'
import type { WorkerNumber, WorkerOptions } from './worker-number.ts'
import { takeWorkerNumber } from './worker-numbers.ts'
import { type LockWorld, NODE_WORLD } from './world.ts'

const PERMITS_MAX = 1_000
const NAMES_MAX = 100
const WORKERS_DEFAULT = 1_024
const WORKERS_MAX = 2 ** 22

/** One kind of lock of one name. */
interface Asked {
  readonly what: string
  readonly name: string
  readonly queue: string
  readonly kind: PlaceKind
  readonly permits: number | undefined
}

/** Locks over any engine that keeps queues. */
export class QueueLocks implements Locks<FencedLease> {
  readonly #engine: LockEngine
  readonly #options: ResolvedLocksOptions
  readonly #world: LockWorld
  readonly #sessions: Sessions
  readonly #holds = new Set<Hold>()
  readonly #owned = new OwnedHolds()
  readonly #additions: Additions = new Map()
  readonly #end = new Ending()
  readonly #candidates = new Set<Candidate>()
  #closing: Promise<void> | undefined

  constructor(engine: LockEngine, options: ResolvedLocksOptions, world: LockWorld = NODE_WORLD) {
    this.#engine = engine
    this.#options = options
    this.#world = world
    this.#sessions = new Sessions(engine, world)
  }

  async lock(name: string, options?: LockOptions): Promise<FencedLease> {
    return await this.#take(askedFor('lock', name, 'exclusive'), options)
  }

  async lockShared(name: string, options?: LockOptions): Promise<Lease> {
    return await this.#take(askedFor('lockShared', name, 'shared'), options)
  }

  async permit(name: string, permits: number, options?: LockOptions): Promise<Lease> {
    wholeNumberOption('permit', 'permits', permits ?? 0, 1, 1, PERMITS_MAX)
    return await this.#take(askedFor('permit', name, 'permit', permits), options)
  }

  async lockAll(names: readonly string[], options?: LockOptions): Promise<JointLease<FencedLease>> {
    const what = 'lockAll'
    if (!Array.isArray(names) || names.length === 0 || names.length > NAMES_MAX || hasDoubles(names))
      throw invalidOption(what, 'names', names, `a list of 1 to ${NAMES_MAX} different names`)
    const asked = names
      .map((name) => askedFor('lock', name, 'exclusive'))
      .sort((a, b) => (a.queue < b.queue ? -1 : 1))
    const resolved = resolveLockOptions(what, options, this.#options)
    const patience = this.#patience(resolved, what)
    const taken = new Map<string, FencedLease>()
    const giveBack = async (): Promise<void> => {
      const leases = [...taken.values()]
      taken.clear()
      await Promise.all(leases.map((lease) => lease.close()))
    }
    try {
      while (taken.size < asked.length) {
        const next = asked[taken.size]!
        taken.set(next.name, await this.#leaseWithin(next, resolved, patience))
        // From the first one again: to wait for a lost one with later ones in hand could be a deadlock.
        if ([...taken.values()].some((lease) => !lease.isHeld())) await patience.await(giveBack())
      }
      return jointLease(names.map((name) => taken.get(name)!))
    } catch (error) {
      await giveBack()
      throw error
    } finally {
      patience.end()
    }
  }

  async lead<Result>(
    name: string,
    work: (term: FencedLease) => Promise<Result>,
    options: LockOptions = {},
  ): Promise<Result> {
    const asked = askedFor('lead', name, 'exclusive')
    checkFunction('lead', 'work', work)
    checkOptions('lead', options)
    const resolved = resolveLockOptions(asked.what, options, this.#options)
    const timeoutMs = options.timeoutMs ?? Number.POSITIVE_INFINITY
    const office = {
      ttlMs: resolved.ttlMs,
      patience: () => this.#patience({ ...resolved, timeoutMs }, asked.what),
      take: (patience: Patience) => this.#leaseWithin(asked, resolved, patience),
    }
    const candidate = new Candidate(office, this.#world)
    this.#candidates.add(candidate)
    // In an outage there is no connection that would.
    const letGo = this.#world.keepAlive()
    try {
      return await candidate.lead(work, resolved.signal)
    } finally {
      this.#candidates.delete(candidate)
      letGo()
    }
  }

  async workerNumber(space: string, options: WorkerOptions = {}): Promise<WorkerNumber> {
    const what = `workerNumber ${checkName('workerNumber', space)}`
    checkOptions(what, options)
    const { count, layout, ...waiting } = options
    if (layout !== undefined) checkName(`${what}: layout`, layout)
    const numbers = wholeNumberOption(what, 'count', count, WORKERS_DEFAULT, 1, WORKERS_MAX)
    const resolved = resolveLockOptions(what, waiting, this.#options)
    const { ttlMs } = resolved
    const patience = this.#patience(resolved, what)
    try {
      const records = this.#records(what, ttlMs)
      await patience.await(records.there())
      if (layout !== undefined) await patience.await(agreeOnLayout(records, space, layout))
      const tryLock = (name: string): Promise<FencedLease> => this.lock(name, { ttlMs, timeoutMs: 0 })
      return await takeWorkerNumber({ records, tryLock }, space, numbers, patience, this.#world)
    } finally {
      patience.end()
    }
  }

  counter(name: string): SharedCounter {
    const key = `counter:${checkName('counter', name)}`
    return new RecordCounter(this.#records(key, this.#options.ttlMs), key, this.#additions)
  }

  async ready(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<void> {
    const resolved = resolveLockOptions('ready', options, this.#options)
    const patience = this.#patience(resolved, 'ready')
    try {
      await patience.await(this.#sessions.get(resolved.ttlMs))
    } finally {
      patience.end()
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const reason = lockError('LOCK_CLOSED', 'the locks were closed')
    this.#end.come(() => reason)
    // Before any lock goes: a leader's work may hold others.
    await Promise.all([...this.#candidates].map((candidate) => candidate.resign(reason)))
    await Promise.all([...this.#holds].map((hold) => hold.close()))
    await this.#sessions.close()
    await this.#engine.close()
  }

  async #take(asked: Asked, options: LockOptions | undefined): Promise<FencedLease> {
    const resolved = resolveLockOptions(asked.what, options, this.#options)
    const patience = this.#patience(resolved, asked.what)
    try {
      return await this.#leaseWithin(asked, resolved, patience)
    } finally {
      patience.end()
    }
  }

  /** Of whichever session is alive when they are used: what they say outlives it. */
  #records(what: string, ttlMs: number): Records & { there(): Promise<Records> } {
    const there = async (): Promise<Records> => {
      this.#end.throwIfCome()
      const { records } = (await this.#sessions.get(ttlMs)).engine
      if (records) return records
      throw lockError('LOCK_NOT_FENCED', `${what}: ${this.#engine.url} can forget what it confirmed`)
    }
    return {
      there,
      load: async (...asked) => await (await there()).load(...asked),
      store: async (...asked) => await (await there()).store(...asked),
    }
  }

  /** Whoever waits within a handler waits no longer than the call that is handled. */
  #patience({ timeoutMs, signal }: ResolvedLockOptions, what: string): Patience {
    const call = runningCall()
    const signals = [signal, call?.signal].filter((each) => each !== undefined)
    const leftMs = Math.max(1, call?.remainingMs() ?? timeoutMs)
    const limitMs = Math.min(timeoutMs, leftMs)
    return new Patience(this.#world, limitMs, this.#end, signals, (queued) =>
      queued
        ? lockError('LOCK_TIMEOUT', `${what}: others held it for ${limitMs} ms`)
        : lockError('LOCK_UNREACHABLE', `${what}: ${this.#engine.url} did not answer within ${limitMs} ms`),
    )
  }

  async #leaseWithin(asked: Asked, options: ResolvedLockOptions, patience: Patience): Promise<FencedLease> {
    const take = (onQueued?: () => void): Promise<Hold> =>
      this.#hold(asked, options.ttlMs, patience, onQueued)
    const { owner } = options
    if (owner === undefined) return (await take()).lease(asked.name)
    return await this.#owned.lease(asked, owner, take, patience)
  }

  /** In another session if one ends meanwhile. */
  async #hold(
    { what, queue, kind, permits }: Asked,
    ttlMs: number,
    patience: Patience,
    onQueued: (() => void) | undefined,
  ): Promise<Hold> {
    for (;;) {
      patience.limit.throwIfCome()
      const session = await patience.await(this.#sessions.get(ttlMs))
      const place = { id: newPlaceId(), kind, permits }
      try {
        const entered = await acquire(session, { what, queue, place, onQueued }, patience, this.#world)
        if (!session.alive || patience.limit.hasCome) {
          void session.leave(queue, place)
          continue
        }
        const token = kind === 'exclusive' ? entered : undefined
        const hold = new Hold({ session, queue, place, token })
        this.#holds.add(hold)
        hold.onLeft(() => this.#holds.delete(hold))
        return hold
      } catch (error) {
        if (session.alive || patience.limit.hasCome) throw error
      }
    }
  }
}

function askedFor(method: string, name: string, kind: PlaceKind, permits?: number): Asked {
  const checked = checkName(method, name)
  return {
    what: `${method} ${checked}`,
    name: checked,
    queue: `${kind === 'permit' ? 'permit' : 'lock'}:${checked}`,
    kind,
    permits,
  }
}

/** 64 random bits in hex. Node draws entropy for many UUIDs at once, and for `randomBytes` each time. */
function newPlaceId(): string {
  const uuid = randomUUID()
  return uuid.slice(0, 8) + uuid.slice(-8)
}

function hasDoubles(names: readonly string[]): boolean {
  return new Set(names).size < names.length
}
