import type { Clock, Timer, Timers } from '../../../platform/base/index.ts'
import { byAgeOfChain, deadlockVictimOf } from './deadlock.ts'
import type { ConnectionHolder, Permit } from './holder.ts'
import { PoolRequest } from './request.ts'
import { RequestQueue } from './request-queue.ts'
import { FULL_CLAIM, freeIn, isSafe, LEAST_CLAIM, type PoolState, safeClaimIn } from './safety.ts'

export interface AdmissionOptions {
  /** The number of connections of the pool. */
  readonly size: number
  /** Creates the error of the request that is refused to end a deadlock. */
  refusal(label: string): Error
  /** Present if `size` is only a lower bound. Called repeatedly while requests wait, so that the owner can `grow` it. */
  readonly onWait?: (() => void) | undefined
  /** The reserve unless one is declared. Default `RESERVE`. */
  readonly reserve?: number | undefined
}

interface World {
  readonly timers: Timers
  readonly clock: Pick<Clock, 'monotonicMs'>
}

type Request = PoolRequest<PoolAdmission>

const RESERVE = 2
/** The claim against which a chain is checked if others use its pools in the opposite order. */
const OPPOSED_CLAIM = 2
/** Interval at which a pool with waiting requests looks for changes of their chains, in ms. */
const TICK_MS = 250
/** Wait of a request after which it is refused in a deadlock that may end by itself, in ms. */
const UNCERTAIN_DEADLOCK_MS = 3_000

/** Pools that one chain may use together. */
interface Group {
  /** Its pools that have waiting requests, or fewer free connections than their claim. */
  readonly contended: Set<PoolAdmission>
  mergedInto?: Group
}

/**
 * Admission control for a connection pool, so that holders which need further connections do not deadlock.
 * A connection is granted only if one chain can then still get its claim in every pool of the group. If chains need more than
 * that and wait for each other, the youngest is refused. docs/internals/connection-pools.md has the reasons.
 *
 * A holder asks for a permit before it takes a connection from the driver's pool, and releases both together. Work that
 * holds nothing else and needs nothing more may take a connection without a permit.
 */
export class PoolAdmission implements PoolState {
  readonly granted: Set<Request> = new Set()
  readonly #world: World
  readonly #options: AdmissionOptions
  #size: number
  #defaultReserve: number
  #declaredReserve: number | undefined
  #ownGroup: Group = { contended: new Set() }
  readonly #queue = new RequestQueue<Request>(() => this.#size)
  /** Those whose chain has another permit, by the nearest holder of one. Requests under one holder are granted in order. */
  readonly #nested = new Map<ConnectionHolder, Set<Request>>()
  /** Those whose caller is in another process. */
  readonly #remote = new Set<Request>()
  #tick: Timer | undefined

  constructor(world: World, options: AdmissionOptions) {
    this.#world = world
    this.#options = options
    this.#size = options.size
    this.#defaultReserve = options.reserve ?? RESERVE
  }

  get size(): number {
    return this.#size
  }

  /** The number of connections that new chains leave free. */
  get reserve(): number {
    return Math.min(this.#declaredReserve ?? this.#defaultReserve, this.#size - 1)
  }

  get depth(): number {
    // One less than the claim, so that a call of another process counts as one level of nesting. A declared reserve
    // that does not fit into the pool still says how deep its chains are, so nothing then overtakes them.
    return this.#declaredReserve ?? Math.max(this.reserve, 1)
  }

  get claim(): number {
    // Without a claim, the pool neither limits the others of its group nor is limited by them.
    return this.#declaredReserve === 0 ? 0 : 1 + this.reserve
  }

  /** Whether requests would have to wait even without a reserve. */
  get isOverloaded(): boolean {
    return this.granted.size + this.#queue.size > this.#size
  }

  /** The waiting requests, oldest first. */
  get waiting(): Iterable<Request> & { readonly size: number } {
    return this.#queue
  }

  /** Raises the size, if `size` is larger. */
  grow(size: number): void {
    this.#size = Math.max(this.#size, size)
    this.#update()
    this.#dispatch()
  }

  /** Replaces the default reserve. */
  declareReserve(reserve: number): void {
    this.#declaredReserve = reserve
    this.#update()
    this.#dispatch()
  }

  /** Raises the default reserve, if `reserve` is larger. */
  keepInReserve(reserve: number): void {
    this.#defaultReserve = Math.max(this.#defaultReserve, reserve)
    this.#update()
  }

  /** Declares that a chain may use both pools, before the first one does. */
  link(other: PoolAdmission): void {
    const group = this.#group
    const merged = other.#group
    if (group === merged) return

    merged.mergedInto = group
    for (const pool of merged.contended) group.contended.add(pool)
    merged.contended.clear()
  }

  /** Asks for a connection. The caller bounds the wait with `Permit.cancel`. */
  request(holder: ConnectionHolder, label: string): Permit {
    const nearest = holder.nearestWithPermit
    const request = new PoolRequest<PoolAdmission>(this, holder, label, this.#linkPoolsOf(holder))
    holder.permits.push(request)

    if (this.#queue.size === 0 && freeIn(this) > this.claim) this.#grant(request)
    else this.#enqueue(request, nearest)
    return request
  }

  /** Takes back a permit or a request. Only `PoolRequest` calls it. */
  remove(request: Request): void {
    if (request.granted) this.#queue.noteEnd(request, this.granted.has(request), this.#nowMs)

    if (!this.granted.delete(request)) this.#dequeue(request)

    this.#update()
    this.#dispatch()
  }

  get #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }

  get #group(): Group {
    while (this.#ownGroup.mergedInto) this.#ownGroup = this.#ownGroup.mergedInto
    return this.#ownGroup
  }

  /** Links the pools of a chain that asks for one more connection, and returns those other than this one. */
  #linkPoolsOf(holder: ConnectionHolder): readonly PoolAdmission[] {
    const others: PoolAdmission[] = []
    for (let each: ConnectionHolder | undefined = holder; each; each = each.parent)
      for (const permit of each.permits) {
        const pool = permit.pool as PoolAdmission
        this.link(pool)
        if (pool !== this) others.push(pool)
      }
    return others
  }

  #enqueue(request: Request, nearest: ConnectionHolder | undefined): void {
    request.queuedAtMs = this.#nowMs
    this.#queue.add(request)
    if (nearest) this.#nest(request, nearest)
    else if (request.holder.hasRemoteCaller) this.#remote.add(request)
    this.#update()
    this.#dispatch()
    if (request.isGranted) return

    request.wait()
    this.#tick ??= this.#world.timers.after(TICK_MS, () => this.#onTick())
    this.#options.onWait?.()
    if (nearest) this.#endDeadlocks()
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
    if (request.granted) this.#queue.noteGrant(request)
    this.#update()
    request.grant()
  }

  #update(): void {
    const { contended } = this.#group
    if (this.#queue.size > 0 || freeIn(this) < this.claim) contended.add(this)
    else if (contended.size > 0) contended.delete(this)
  }

  /** Grants what can be granted in the whole group, since a release in one pool can make a request in another one safe. */
  #dispatch(): void {
    const { contended } = this.#group
    while (contended.size > 0) {
      const open = [...contended].filter((pool) => pool.#queue.size > 0 && freeIn(pool) > 0)
      // Admitted work comes first. The pools then take turns by their oldest requests, so that no pool starves another.
      const next =
        open.flatMap((pool) => pool.#overtaking() ?? []).at(0) ??
        open
          .flatMap((pool) => pool.#queue.next(this.#nowMs) ?? [])
          .sort((a, b) => firstOf(a.pool.#queue).number - firstOf(b.pool.#queue).number)
          .find((request) => request.pool.#isSafeAfter(request, FULL_CLAIM))
      if (next === undefined) return
      next.pool.#grant(next)
    }
  }

  /** A request that may be granted ahead of its turn, if there is one. */
  #overtaking(): Request | undefined {
    // The oldest chain goes first, so that it gets the connections of the chains that fail in a deadlock.
    const nested = this.#firstNested().sort(byAgeOfChain)
    if (nested.length > 0) {
      // If no chain can get its claim, waiting protects nothing, and this one may need less.
      const safe = safeClaimIn(this.#group.contended)
      const next = nested.find(
        (request) =>
          safe === undefined || this.#isSafeAfter(request, Math.min(safe, this.#claimMaxFor(request))),
      )
      if (next) return next
    }

    // Processes that call each other would deadlock unless each always runs one of the other's calls.
    if (this.#remote.size === 0 || [...this.granted].some(({ isRemote }) => isRemote)) return undefined
    const next = this.#queue.next(this.#nowMs)
    const remote = next && this.#remote.has(next) ? next : firstOf(this.#remote)
    return this.#isSafeAfter(remote, LEAST_CLAIM) ? remote : undefined
  }

  /**
   * New work can fill all pools up to their reserves. If it uses the pools in the opposite order, a chain that comes from
   * another pool may hold the row locks that this work waits for, so that chain may use the reserve.
   */
  #claimMaxFor(request: Request): number {
    const isOpposed = request.earlierPools.some((pool) =>
      [...pool.granted, ...pool.#firstNested()].some(({ earlierPools }) => earlierPools.includes(this)),
    )
    return isOpposed && request.holder.held(this) === 0 ? OPPOSED_CLAIM : FULL_CLAIM
  }

  /** The oldest request of each chain that holds a connection. */
  #firstNested(): Request[] {
    return [...this.#nested.values()].map(firstOf).filter(({ holder }) => holder.held() > 0)
  }

  #isSafeAfter(request: Request, claimMax: number): boolean {
    return freeIn(this) > this.claim || isSafe(this.#group.contended, claimMax, request)
  }

  #onTick(): void {
    this.#tick = this.#world.timers.after(TICK_MS, () => this.#onTick())
    this.#options.onWait?.()

    // A chain may have got its first connection after this request was queued.
    for (const request of this.#queue) {
      const nearest = request.under ? undefined : request.holder.parent?.nearestWithPermit
      if (nearest) this.#nest(request, nearest)
    }

    this.#dispatch()
    this.#endDeadlocks()
  }

  #endDeadlocks(): void {
    // A chain with several requests stays blocked until all of them have been refused.
    for (;;) {
      const pools = [...this.#group.contended]
      const waiting = pools.flatMap((pool) => pool.#firstNested())
      const victim = deadlockVictimOf(waiting, pools)
      if (victim === undefined) return

      const { pool, label, queuedAtMs } = victim
      const isUncertain = waiting.some((request) => request.pool.#mayEndDeadlock)
      if (isUncertain && this.#nowMs - queuedAtMs < UNCERTAIN_DEADLOCK_MS) return
      victim.cancel(pool.#options.refusal(label))
    }
  }

  /**
   * A measured size may still grow. A declared reserve of 0 says that no holder awaits its nested work, so each may still end
   * and make room for it.
   */
  get #mayEndDeadlock(): boolean {
    return this.#options.onWait !== undefined || this.#declaredReserve === 0
  }
}

function firstOf<Item>(items: Iterable<Item>): Item {
  return items[Symbol.iterator]().next().value as Item
}
