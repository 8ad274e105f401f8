import type { Timer, Timers } from '../world/timers.ts'
import type { ConnectionHolder, Permit } from './holder.ts'
import {
  claimOf,
  deadlockedOf,
  FULL_MARGIN,
  freeIn,
  isSafe,
  marginLeftIn,
  NO_MARGIN,
  type PoolState,
} from './safety.ts'

export interface AdmissionOptions {
  /** The number of connections of the pool. */
  readonly size: number
  /** Creates the error of a request that is refused because of a deadlock. */
  refusal(label: string, size: number): Error
  /** Present if `size` is only a lower bound. Called repeatedly while requests wait, so that the owner can `grow` it. */
  readonly onWait?: (() => void) | undefined
  /** True if chains do not nest, so that the margin only serves work without a permit. A small pool then keeps none. */
  readonly skipsCostlyMargin?: boolean
}

/** A depth above 2 falls by one after this many requests without a chain that reaches it. */
const DEPTH_REQUESTS = 1_000
/** A reserve above this share of its pool is costly, and is kept only until `SAMPLES` chains have not needed it. */
const COSTLY_SHARE = 1 / 4
const SAMPLES = 4
/** Interval at which a pool with waiting requests checks for a stall, in ms. */
const TICK_MS = 250
/** Times without a release after which the reserve is given up, or a deadlock is broken, in ms. */
const STALL_MS = {
  /** For a first connection, if the pool is large enough for all requests and no chain is expected to need that one. */
  margin: 500,
  /** For a further connection, whose chain may hold locks that others wait for. */
  nested: 1_000,
  /** For a first connection otherwise. Each deadlock doubles it, up to `DOUBLINGS_MAX` times. */
  reserved: 3_000,
}
const DOUBLINGS_MAX = 3

/** Pools that one chain may use together. */
interface Group {
  /** Its pools that have waiting requests, or fewer free connections than their claim. */
  readonly contended: Set<PoolAdmission>
  mergedInto?: Group
  /** Numbers the requests in the order of their arrival. */
  requests: number
}

/**
 * Admission control for a connection pool: it grants a connection only if some holder can still finish afterwards, so that
 * holders which need further connections do not deadlock. docs/internals/connection-pools.md has the rules and their reasons.
 *
 * A holder asks for a permit before it takes a connection from the driver's pool, and releases both together. Work that
 * holds nothing else and needs nothing more may take a connection without a permit.
 */
export class PoolAdmission implements PoolState {
  readonly granted: Set<Request> = new Set()
  /** Set by an owner that calls `noteOtherWork` for each checkout without a permit. Otherwise the pool always keeps its margin. */
  seesOtherWork = false
  readonly #timers: Timers
  readonly #options: AdmissionOptions
  #size: number
  /** The depth of the deepest recent chain. */
  #depth = 1
  #requestsSinceDeepest = 0
  #expectsNesting = false
  /** Chains that have ended while requests waited, since the depth last rose. A stall also counts. */
  #samples = 0
  /** Those of the current burst that began after other work last used the pool. */
  #samplesAlone = 0
  #hasRemoteCallers = false
  #ownGroup: Group = { contended: new Set(), requests: 0 }
  /** All waiting requests, oldest first. */
  readonly #queue = new Set<Request>()
  /** Those whose chain has another permit, by the nearest holder of one. Requests under one holder are granted in order. */
  readonly #nested = new Map<ConnectionHolder, Set<Request>>()
  /** Those whose caller is in another process. */
  readonly #remote = new Set<Request>()
  #tick: Timer | undefined
  #stalledMs = 0
  /** The last grant of the reserve to new work, and the permits whose holders had stalled. */
  #loan: { borrower: Request; readonly stalled: readonly Request[] } | undefined
  #deadlocks = 0

  constructor(timers: Timers, options: AdmissionOptions) {
    this.#timers = timers
    this.#options = options
    this.#size = options.size
  }

  get size(): number {
    return this.#size
  }

  get depth(): number {
    const isRefuted = this.#samples >= SAMPLES && this.#isCostly(2)
    return this.#expectsNesting && !isRefuted ? Math.max(this.#depth, 2) : this.#depth
  }

  get hasMargin(): boolean {
    if (this.#options.skipsCostlyMargin) return !this.#isCostly(this.depth)
    return this.#samplesAlone < SAMPLES || this.#hasRemoteCallers || !this.#isCostly(this.depth)
  }

  /** The waiting requests, oldest first. */
  get waiting(): ReadonlySet<Request> {
    return this.#queue
  }

  /** Raises the size, if `size` is larger. */
  grow(size: number): void {
    this.#size = Math.max(this.#size, size)
    this.#update()
    this.#dispatch()
  }

  /** Declares that a chain may need two connections of this pool, before the first one does. */
  expectNesting(): void {
    this.#expectsNesting = true
    this.#forgetSamples()
  }

  /** Reports work that a holder may be waiting for although no chain shows it, such as a query without a permit. */
  noteOtherWork(): void {
    this.#samplesAlone = -this.granted.size
    this.#update()
  }

  /** Declares that a chain may use both pools, before the first one does. */
  link(other: PoolAdmission): void {
    const group = this.#group
    const merged = other.#group
    if (group === merged) return

    merged.mergedInto = group
    group.requests = Math.max(group.requests, merged.requests)
    for (const pool of merged.contended) group.contended.add(pool)
    merged.contended.clear()
  }

  /** Asks for a connection. The caller bounds the wait with `Permit.cancel`. */
  request(holder: ConnectionHolder, label: string): Permit {
    const nearest = holder.nearestWithPermit
    this.#learnFrom(holder)
    const request = new Request(this, holder, label, ++this.#group.requests, nearest === undefined)
    holder.permits.push(request)

    if (this.#queue.size === 0 && freeIn(this) > claimOf(this, FULL_MARGIN)) this.#grant(request)
    else this.#enqueue(request, nearest)
    return request
  }

  /** Takes back a permit or a request. Only `Request` calls it. */
  remove(request: Request): void {
    if (this.granted.delete(request)) {
      this.#stalledMs = 0
      if (request.isFirst && this.#queue.size > 0) this.#sample()
      // The next burst may be of another kind.
      if (this.granted.size + this.#queue.size === 0) this.#samplesAlone = 0
    } else this.#dequeue(request)
    this.#update()
    this.#dispatch()
  }

  get #group(): Group {
    while (this.#ownGroup.mergedInto) this.#ownGroup = this.#ownGroup.mergedInto
    return this.#ownGroup
  }

  #isCostly(reserve: number): boolean {
    return reserve > COSTLY_SHARE * this.#size
  }

  #sample(): void {
    this.#samples++
    if (this.seesOtherWork) this.#samplesAlone++
  }

  #forgetSamples(): void {
    this.#samples = 0
    this.#samplesAlone = 0
    this.#update()
  }

  /** Adapts the depth and the group to a chain that asks for one more connection. */
  #learnFrom(holder: ConnectionHolder): void {
    for (let each: ConnectionHolder | undefined = holder; each; each = each.parent)
      for (const { pool } of each.permits) this.link(pool as PoolAdmission)

    if (holder.hasRemoteCaller) this.#hasRemoteCallers = true

    const depth = holder.held(this) + 1
    if (depth > this.#depth) this.#forgetSamples()
    if (depth >= this.#depth) {
      this.#depth = depth
      this.#requestsSinceDeepest = 0
    } else if (this.#depth > 2 && ++this.#requestsSinceDeepest === DEPTH_REQUESTS) {
      this.#depth--
      this.#requestsSinceDeepest = 0
    }
  }

  #enqueue(request: Request, nearest: ConnectionHolder | undefined): void {
    if (this.#queue.size === 0 || nearest) this.#stalledMs = 0
    this.#queue.add(request)
    if (nearest) this.#nest(request, nearest)
    else if (request.holder.hasRemoteCaller) this.#remote.add(request)
    this.#update()
    this.#dispatch()
    if (request.isGranted) return

    request.wait()
    this.#tick ??= this.#timers.after(TICK_MS, () => this.#onTick())
    // The first deadlock is broken late, because a holder might not be waiting for the work that it has started.
    if (this.#options.onWait) this.#options.onWait()
    else if (nearest && this.#deadlocks > 0) this.#breakDeadlock()
  }

  #nest(request: Request, under: ConnectionHolder): void {
    request.under = under
    this.#nested.set(under, (this.#nested.get(under) ?? new Set()).add(request))
  }

  #dequeue(request: Request): void {
    if (!this.#queue.delete(request)) return
    this.#remote.delete(request)
    const siblings = request.under && this.#nested.get(request.under)
    if (siblings?.delete(request) && siblings.size === 0) this.#nested.delete(request.under!)

    if (this.#queue.size > 0) return
    this.#tick?.cancel()
    this.#tick = undefined
  }

  #grant(request: Request): void {
    this.#dequeue(request)
    this.granted.add(request)
    this.#update()
    request.grant()
  }

  #update(): void {
    const { contended } = this.#group
    if (this.#queue.size > 0 || freeIn(this) < claimOf(this, FULL_MARGIN)) contended.add(this)
    else if (contended.size > 0) contended.delete(this)
  }

  /** Grants what can be granted in the whole group, since a release in one pool can make a request in another one safe. */
  #dispatch(): void {
    const { contended } = this.#group
    while (contended.size > 0) {
      const open = [...contended].filter((pool) => pool.#queue.size > 0 && freeIn(pool) > 0)
      // Admitted work comes first. New work follows in the order of arrival, so that no pool starves another.
      const next =
        open.flatMap((pool) => pool.#overtaking() ?? []).at(0) ??
        open
          .map((pool) => firstOf(pool.#queue))
          .sort((a, b) => a.number - b.number)
          .find((request) => request.pool.#isSafeAfter(request, FULL_MARGIN)) ??
        PoolAdmission.#lendAgain(open)
      if (next === undefined) return
      next.pool.#grant(next)
    }
  }

  /** While the same long transactions run, a lent connection passes from one request to the next without a new stall. */
  get #mayLendAgain(): boolean {
    if (this.#loan?.stalled.some(({ isGranted }) => !isGranted)) this.#loan = undefined
    return this.#loan?.borrower.isGranted === false && this.#firstNested().length === 0
  }

  /** Makes a waiting request the borrower in the first of the pools that may lend again, and returns it. */
  static #lendAgain(pools: readonly PoolAdmission[]): Request | undefined {
    const pool = pools.find((each) => each.#mayLendAgain)
    if (pool === undefined) return undefined
    pool.#loan!.borrower = firstOf(pool.#remote) ?? firstOf(pool.#queue)
    return pool.#loan!.borrower
  }

  /** A request that may be granted ahead of its turn, if there is one. */
  #overtaking(): Request | undefined {
    const nested = this.#firstNested()
    if (nested.length > 0) {
      const marginBelow = marginLeftIn(this.#group.contended)
      return nested.find((request) => this.#isSafeAfter(request, marginBelow))
    }

    // Processes that call each other would deadlock unless each always runs one of the other's calls.
    if (this.#remote.size === 0 || [...this.granted].some(({ isRemote }) => isRemote)) return undefined
    const remote = firstOf(this.#remote)
    return this.#isSafeAfter(remote, NO_MARGIN) ? remote : undefined
  }

  /** The oldest request of each chain that holds a connection. */
  #firstNested(): readonly Request[] {
    return [...this.#nested.values()].map(firstOf).filter(({ holder }) => holder.held() > 0)
  }

  #isSafeAfter(request: Request, marginBelow: number): boolean {
    return freeIn(this) > claimOf(this, marginBelow) || isSafe(this.#group.contended, marginBelow, request)
  }

  #onTick(): void {
    this.#tick = this.#timers.after(TICK_MS, () => this.#onTick())
    this.#stalledMs += TICK_MS
    this.#options.onWait?.()

    // A chain may have got its first connection after this request was queued.
    for (const request of this.#queue) {
      const nearest = request.under ? undefined : request.holder.parent?.nearestWithPermit
      if (nearest) this.#nest(request, nearest)
    }
    this.#dispatch()

    if (freeIn(this) > 0) this.#giveUpReserve()
    else if (this.#stalledMs >= (this.#options.onWait ? STALL_MS.reserved : STALL_MS.nested))
      this.#breakDeadlock()
  }

  /** The holders may be waiting for a queued request in a way that no chain shows, such as for a lock or an HTTP call. */
  #giveUpReserve(): void {
    const nested = this.#firstNested()
    const next =
      nested.find((request) => this.#isSafeAfter(request, NO_MARGIN)) ??
      nested[0] ??
      firstOf(this.#remote) ??
      firstOf(this.#queue)
    if (!next || this.#stalledMs < (nested.length > 0 ? STALL_MS.nested : this.#firstStallMs(next))) return

    if (nested.length === 0) {
      const pools = this.granted.size > 0 ? [this] : [...this.#group.contended]
      this.#loan = { borrower: next, stalled: pools.flatMap(({ granted }) => [...granted]) }
      this.#stalledMs = 0
      this.#sample()
    }
    this.#grant(next)
  }

  /** In an overloaded pool, an early grant would gain little, and would deadlock slow transactions that nest at their end. */
  #firstStallMs(request: Request): number {
    if (this.#queue.size <= freeIn(this) && this.#isSafeAfter(request, NO_MARGIN)) return STALL_MS.margin
    return STALL_MS.reserved * 2 ** Math.min(this.#deadlocks, DOUBLINGS_MAX)
  }

  /** Refuses the newest request that is part of a deadlock. Its chain then fails, and returns its connections. */
  #breakDeadlock(): void {
    const { contended } = this.#group
    const requests = [...contended].flatMap((pool) => pool.#firstNested())
    const deadlocked = [...deadlockedOf(contended, requests)]
    const victim = requests.findLast(
      ({ pool, holder }) => pool === this && deadlocked.some((each) => holder.held(each) > 0),
    )
    if (victim === undefined || !deadlocked.includes(this)) return

    this.#deadlocks++
    victim.cancel(this.#options.refusal(victim.label, this.#size))
  }
}

class Request implements Permit {
  readonly pool: PoolAdmission
  readonly label: string
  readonly number: number
  /** Whether its chain had no other permit when it asked. */
  readonly isFirst: boolean
  holder: ConnectionHolder
  /** Its key among the nested requests. */
  under: ConnectionHolder | undefined
  granted: Promise<void> | undefined
  isHandedOver = false
  #state: 'waiting' | 'granted' | 'ended' = 'waiting'
  #waiter: { resolve(): void; reject(reason: unknown): void } | undefined

  constructor(
    pool: PoolAdmission,
    holder: ConnectionHolder,
    label: string,
    number: number,
    isFirst: boolean,
  ) {
    this.pool = pool
    this.holder = holder
    this.label = label
    this.number = number
    this.isFirst = isFirst
  }

  get isGranted(): boolean {
    return this.#state === 'granted'
  }

  /** Whether it belongs to running work of another process. */
  get isRemote(): boolean {
    return this.holder.hasRemoteCaller && !this.isHandedOver
  }

  wait(): void {
    this.granted = new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject }
    })
  }

  grant(): void {
    this.#state = 'granted'
    this.#waiter?.resolve()
  }

  release(): void {
    if (this.#state === 'granted') this.#end()
  }

  cancel(reason: unknown): void {
    if (this.#state !== 'waiting') return
    this.#end()
    this.#waiter?.reject(reason)
  }

  handOver(holder: ConnectionHolder): void {
    if (this.#state !== 'granted') return
    this.#leaveHolder()
    this.holder = holder
    this.isHandedOver = true
    holder.permits.push(this)
  }

  #end(): void {
    this.#state = 'ended'
    this.#leaveHolder()
    this.pool.remove(this)
  }

  #leaveHolder(): void {
    const { permits } = this.holder
    permits.splice(permits.indexOf(this), 1)
  }
}

function firstOf<Item>(items: ReadonlySet<Item>): Item {
  return items.values().next().value as Item
}
