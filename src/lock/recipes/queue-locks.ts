import { randomBytes } from 'node:crypto'
import {
  awaitUndo,
  CloseDeadline,
  checkFunction,
  checkOptions,
  invalidOption,
  isFenbuError,
  LinkedList,
  SharedClosing,
  shownError,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { runningCall } from '../../rpc/internal.ts'
import {
  type Additions,
  agreeOnLayout,
  checkName,
  type LockMode,
  lockError,
  RecordCounter,
  type RecordStore,
  type SharedCounter,
} from '../core/index.ts'
import type { FencedLease, Lease } from '../lease.ts'
import type { JointLease, Locks } from '../locks.ts'
import {
  type LockOptions,
  type ResolvedLockOptions,
  type ResolvedLocksOptions,
  resolveLockOptions,
} from '../options.ts'
import type { LockEngine } from '../session/lock-session.ts'
import { SessionPool } from '../session/session-pool.ts'
import { takeWorkerNumber } from '../worker-id/allocation.ts'
import type { WorkerNumber, WorkerOptions } from '../worker-id/worker-number.ts'
import { type LockWorld, NODE_WORLD, PROCESS } from '../world.ts'
import { acquire } from './acquisition.ts'
import { Backlog } from './backlog.ts'
import { CancellationToken } from './cancellation-token.ts'
import { Candidate } from './election.ts'
import { Hold } from './hold.ts'
import { jointLease } from './joint-lease.ts'
import { type LockSpec, ReentrantHolds } from './reentrant-holds.ts'
import { WaitLimit } from './wait-limit.ts'

const PERMITS_MAX = 1_000
const NAMES_MAX = 100
const WORKERS_DEFAULT = 1_024
const WORKERS_MAX = 2 ** 22
/** The id of an entry is 64 random bits in hex. */
const ID_DIGITS = 16
const IDS_PER_BATCH = 64

/** Implements `Locks` on any `LockEngine`. */
export class QueueLocks implements Locks<FencedLease> {
  readonly closeDeadline: CloseDeadline
  readonly #engine: LockEngine
  readonly #options: ResolvedLocksOptions
  readonly #world: LockWorld
  readonly #sessions: SessionPool
  readonly #holds = new LinkedList<Hold>()
  readonly #reentrant = new ReentrantHolds()
  /** Undefined if every waiter has its entry in the engine. */
  readonly #backlog: Backlog | undefined
  readonly #additions: Additions = new Map()
  readonly #closed = new CancellationToken()
  /** Cancelled before `#closed`, when the leaders resign. */
  readonly #campaigns = new CancellationToken()
  readonly #candidates = new Set<Candidate>()
  #answers = 0
  #willClose = false
  readonly #closing = new SharedClosing()

  constructor(engine: LockEngine, options: ResolvedLocksOptions, world: LockWorld = NODE_WORLD) {
    this.#engine = engine
    this.#options = options
    this.#world = world
    this.#backlog = engine.rewritesQueues
      ? new Backlog(world, async (queue) => (await this.#sessions.any()?.engine.otherWaitsMs?.(queue)) ?? [])
      : undefined
    this.#sessions = new SessionPool(engine, world, () => this.#answers++)
    this.closeDeadline = new CloseDeadline(world.timers, () => this.#answers)
  }

  get problem(): Error | undefined {
    return this.#engine.problem
  }

  lock(name: string, options?: LockOptions): Promise<FencedLease> {
    return this.#acquire('lock', name, 'exclusive', options)
  }

  lockShared(name: string, options?: LockOptions): Promise<Lease> {
    return this.#acquire('lockShared', name, 'shared', options)
  }

  async permit(name: string, permits: number, options?: LockOptions): Promise<Lease> {
    wholeNumberOption('permit', 'permits', permits ?? 0, 1, 1, PERMITS_MAX)
    return await this.#acquire('permit', name, 'permit', options, permits)
  }

  async lockAll(names: readonly string[], options?: LockOptions): Promise<JointLease<FencedLease>> {
    const what = 'lockAll'
    if (!Array.isArray(names) || names.length === 0 || names.length > NAMES_MAX || hasDuplicates(names))
      throw invalidOption(what, 'names', names, `a list of 1 to ${NAMES_MAX} different names`)
    const spec = names
      .map((name) => lockSpec('lock', name, 'exclusive'))
      .sort((a, b) => (a.queue < b.queue ? -1 : 1))
    const resolved = resolveLockOptions(what, options, this.#options)
    const waitLimit = this.#waitLimit(resolved, what)
    const taken = new Map<string, FencedLease>()
    const releaseAll = async (): Promise<void> => {
      const leases = [...taken.values()]
      taken.clear()
      await Promise.all(leases.map((lease) => lease.close()))
    }
    try {
      if (waitLimit.timeoutMs === 0 && spec.length > 1) await waitLimit.await(this.#checkFree(spec, resolved))
      while (taken.size < spec.length) {
        const next = spec[taken.size]!
        taken.set(next.name, await this.#leaseWithin(next, resolved, waitLimit))
        // Start again from the first: waiting for a lost lock while holding later ones could deadlock.
        if ([...taken.values()].some((lease) => !lease.isHeld())) await waitLimit.await(releaseAll())
      }
      return jointLease(names.map((name) => taken.get(name)!))
    } catch (error) {
      await awaitUndo(this.#world.timers, releaseAll()).finally(this.#world.keepAlive())
      throw error
    } finally {
      waitLimit.end()
    }
  }

  async lead<Result>(
    name: string,
    work: (term: FencedLease) => Promise<Result>,
    options: LockOptions = {},
  ): Promise<Result> {
    const spec = lockSpec('lead', name, 'exclusive')
    checkFunction('lead', 'work', work)
    checkOptions('lead', options)
    const resolved = resolveLockOptions(spec.what, options, this.#options)
    const timeoutMs = options.timeoutMs ?? Number.POSITIVE_INFINITY
    const leaderLock = {
      what: spec.what,
      ttlMs: resolved.ttlMs,
      awaitsPrimary: (error: unknown) => this.#engine.awaitsPrimary?.(error) ?? false,
      waitLimit: () => this.#waitLimit({ ...resolved, timeoutMs }, spec.what, this.#campaigns),
      acquire: (waitLimit: WaitLimit) => this.#leaseWithin(spec, resolved, waitLimit),
    }
    const candidate = new Candidate(leaderLock, this.#world)
    this.#candidates.add(candidate)
    // During an outage, no connection keeps the process alive.
    const stopKeepAlive = this.#world.keepAlive()
    try {
      return await candidate.lead(work, resolved.signal)
    } catch (error) {
      // A program that awaits `lead` at its top level ends with the rejection, which must not cut its shutdown short.
      const hasResigned = this.#willClose && isFenbuError(error, 'LOCK_CLOSED')
      if (hasResigned && options.timeoutMs === undefined)
        await this.#untilClosed({ ...resolved, timeoutMs }, spec.what)
      throw error
    } finally {
      this.#candidates.delete(candidate)
      stopKeepAlive()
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
    const waitLimit = this.#waitLimit(resolved, what)
    try {
      const records = this.#records(what, ttlMs)
      await waitLimit.await(records.resolveStore())
      if (layout !== undefined) await waitLimit.await(agreeOnLayout(records, space, layout))
      const tryLock = (name: string): Promise<FencedLease> => this.lock(name, { ttlMs, timeoutMs: 0 })
      return await takeWorkerNumber({ records, tryLock }, space, numbers, waitLimit, this.#world)
    } finally {
      waitLimit.end()
    }
  }

  counter(name: string): SharedCounter {
    const key = `counter:${checkName('counter', name)}`
    return new RecordCounter(this.#records(key, this.#options.ttlMs), key, this.#additions)
  }

  async ready(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<void> {
    const resolved = resolveLockOptions('ready', options, this.#options)
    const waitLimit = this.#waitLimit(resolved, 'ready')
    try {
      await waitLimit.await(this.#sessions.get(resolved.ttlMs))
    } finally {
      waitLimit.end()
    }
  }

  async resignLeaders({ timeoutMs, willClose }: Parameters<Locks['resignLeaders']>[0]): Promise<void> {
    this.#willClose = willClose
    const reason = closedError()
    this.#campaigns.cancel(() => reason)
    await Promise.all([...this.#candidates].map((candidate) => candidate.resign(reason, timeoutMs)))
  }

  close(): Promise<void> {
    return this.#closing.run(() => this.#close())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#closed.cancel(closedError)
    // Leaders resign before any lock is released, because their work may hold other locks.
    await this.resignLeaders({ timeoutMs: undefined, willClose: true })

    // Entries that are not removed expire with their leases.
    await this.closeDeadline.wait(Promise.all(this.#holds.values().map((hold) => hold.close())))
    await this.closeDeadline.wait(this.#sessions.close())
    await this.#engine.close()
  }

  /**
   * Refuses a joint try-lock before it takes any lock, because holding the free ones meanwhile would refuse other callers.
   * After a failed read, the attempt itself reports the engine's failure.
   */
  async #checkFree(locks: readonly LockSpec[], { ttlMs, owner }: ResolvedLockOptions): Promise<void> {
    this.#closed.throwIfCancelled()
    const { engine } = await this.#sessions.get(ttlMs)
    const wanted = locks.filter((lock) => !this.#reentrant.has(lock, owner))
    const queues = await Promise.all(wanted.map(({ queue }) => engine.list(queue, true).catch(() => [])))

    // The same owner may have taken a lock during the read.
    const busy = wanted.find((lock, at) => queues[at]!.length > 0 && !this.#reentrant.has(lock, owner))
    if (busy) throw lockError('LOCK_TIMEOUT', `${busy.what} is already held`)
  }

  /** Rejects when the locks close, or when a signal of the caller aborts. */
  async #untilClosed(options: ResolvedLockOptions, what: string): Promise<void> {
    const waitLimit = this.#waitLimit(options, what)
    try {
      await waitLimit.await(new Promise(() => {}))
    } finally {
      waitLimit.end()
    }
  }

  async #acquire(
    method: string,
    name: string,
    kind: LockMode,
    options: LockOptions | undefined,
    permits?: number,
  ): Promise<FencedLease> {
    const spec = lockSpec(method, name, kind, permits)
    const resolved = resolveLockOptions(spec.what, options, this.#options)
    const waitLimit = this.#waitLimit(resolved, spec.what)
    try {
      return await this.#leaseWithin(spec, resolved, waitLimit)
    } finally {
      waitLimit.end()
    }
  }

  /** The engine's records, through whichever session is alive at each call. Records outlive sessions. */
  #records(what: string, ttlMs: number): RecordStore & { resolveStore(): Promise<RecordStore> } {
    const resolveStore = async (): Promise<RecordStore> => {
      this.#closed.throwIfCancelled()
      const { records } = (await this.#sessions.get(ttlMs)).engine
      if (records) return records
      throw lockError(
        'LOCK_NOT_FENCED',
        `${what}: ${this.#engine.url} can lose acknowledged writes; use an engine with fencing tokens`,
      )
    }
    const counted = <Answer>(answer: Answer): Answer => {
      this.#answers++
      return answer
    }
    return {
      resolveStore,
      load: async (...spec) => counted(await (await resolveStore()).load(...spec)),
      store: async (...spec) => counted(await (await resolveStore()).store(...spec)),
      add: async (...spec) => await (await resolveStore()).add?.(...spec).then(counted),
    }
  }

  /** Inside an RPC handler, the wait also ends with the deadline or cancellation of the call. */
  #waitLimit(
    { timeoutMs, signal }: ResolvedLockOptions,
    what: string,
    closed: CancellationToken = this.#closed,
  ): WaitLimit {
    const call = runningCall()
    const signals = [signal, call?.signal].filter((each) => each !== undefined)
    const leftMs = Math.max(1, call?.remainingMs() ?? timeoutMs)
    const limitMs = Math.min(timeoutMs, leftMs)
    return new WaitLimit(this.#world, limitMs, closed, signals, ({ queued, lastFailure: cause }) => {
      if (queued) return lockError('LOCK_TIMEOUT', `${what}: others held it for ${limitMs} ms`)
      if (cause === undefined)
        return lockError(
          'LOCK_UNREACHABLE',
          `${what}: ${this.#engine.url} did not answer within ${limitMs} ms`,
        )
      const message = `${what}: the engine did not take the request within ${limitMs} ms: ${shownError(cause)}`
      return lockError('LOCK_UNREACHABLE', message, { cause })
    })
  }

  #leaseWithin(spec: LockSpec, options: ResolvedLockOptions, waitLimit: WaitLimit): Promise<FencedLease> {
    const hold = (onQueued?: () => void, waitedMs?: number): Promise<Hold> =>
      this.#hold(spec, options.ttlMs, waitLimit, onQueued, waitedMs)
    // A try-lock never waits, and the entries in the engine decide it.
    const backlog = waitLimit.timeoutMs === 0 ? undefined : this.#backlog
    const acquire = backlog ? (onQueued?: () => void) => backlog.run(spec, waitLimit, onQueued, hold) : hold
    const { owner } = options
    if (owner === undefined) return acquire().then((held) => held.lease(spec.name))
    return this.#reentrant.lease(spec, owner, acquire, waitLimit)
  }

  /** Acquires the lock, and retries with a new entry if the current one expires meanwhile. */
  async #hold(
    { what, queue, kind, permits }: LockSpec,
    ttlMs: number,
    waitLimit: WaitLimit,
    onQueued: (() => void) | undefined,
    waitedMs: number | undefined,
  ): Promise<Hold> {
    for (;;) {
      waitLimit.cancellation.throwIfCancelled()
      const session = this.#sessions.current(ttlMs) ?? (await waitLimit.await(this.#sessions.get(ttlMs)))
      const entry = {
        id: newEntryId(),
        kind,
        permits,
        process: PROCESS,
        ...(waitedMs !== undefined && { waitedMs }),
      }
      const granted = await acquire(session, { what, queue, entry, onQueued }, waitLimit, this.#world)
      if (granted === undefined) continue
      const { expiry } = granted
      if (!expiry.alive || waitLimit.cancellation.isCancelled) {
        void session.dequeue(queue, entry)
        continue
      }
      const token = kind === 'exclusive' ? granted.token : undefined
      const hold = new Hold({ session, queue, entry, token, expiry })
      const node = this.#holds.add(hold)
      hold.onReleased(() => this.#holds.remove(node))
      return hold
    }
  }
}

function lockSpec(method: string, name: string, kind: LockMode, permits?: number): LockSpec {
  const checked = checkName(method, name)
  return {
    what: `${method} ${checked}`,
    name: checked,
    queue: `${kind === 'permit' ? 'permit' : 'lock'}:${checked}`,
    kind,
    permits,
  }
}

function closedError(): Error {
  return lockError('LOCK_CLOSED', 'the locks were closed')
}

/** Random hex digits that no entry has used. One call of `randomBytes` for each id would cost more than the rest of a lock. */
let unusedDigits = ''

function newEntryId(): string {
  unusedDigits ||= randomBytes((IDS_PER_BATCH * ID_DIGITS) / 2).toString('hex')
  const id = unusedDigits.slice(0, ID_DIGITS)
  unusedDigits = unusedDigits.slice(ID_DIGITS)
  return id
}

function hasDuplicates(names: readonly string[]): boolean {
  return new Set(names).size < names.length
}
