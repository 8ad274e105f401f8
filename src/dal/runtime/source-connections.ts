import { Semaphore, type Timer, withTimeout } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers, nodeUnrefTimers } from '../../platform/host/index.ts'
import type { SharedPool } from '../../sql/internal.ts'
import { type ConnectionHolder, type Permit, PoolAdmission } from '../../sql/shared.ts'
import { dalError } from '../core/index.ts'
import type { Pool } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import type { ServerHealth } from './server-health.ts'

/** Interval at which a pool reports that half of its connections are in use, in ms. */
const CROWDED_MS = 1_000
/** Smallest pool that keeps a connection for the statements that the callback of a transaction runs outside of it. */
const RESERVING_SIZE_MIN = 4

/** `coordinator`: the branches and the recovery of `fenbu/transaction`. `local`: all other statements and transactions. */
type User = 'local' | 'coordinator'

/**
 * Gives out the connections of a source: docs/internals/connection-pools.md.
 *
 * Work that may need another source while it holds a connection of this one first gets a permit from the admission, so that
 * such holders do not deadlock. A single statement needs no permit. Both then take one of `poolSize` connections.
 * A coordinator has as many again, and an admission of its own, so neither waits for the connections of the other.
 */
export class SourceConnections {
  /** The longest wait for a connection, in ms. */
  readonly waitMs: number
  /** Called once a second while at least half of the connections are in use. */
  onCrowded: (() => void) | undefined
  readonly #pool: Pick<Pool, 'acquire'>
  readonly #health: ServerHealth
  readonly #label: string
  readonly #size: number
  readonly #limits: Readonly<Record<User, Semaphore>>
  readonly #admission: PoolAdmission
  #connecting = 0
  #crowdedTimer: Timer | undefined

  constructor(pool: Pick<Pool, 'acquire'>, health: ServerHealth) {
    const { label, size, connectTimeoutMs } = health.poolOptions
    this.#pool = pool
    this.#health = health
    this.#label = label
    this.waitMs = connectTimeoutMs
    this.#size = size
    this.#limits = { local: new Semaphore(nodeTimers, size), coordinator: new Semaphore(nodeTimers, size) }

    const reserve = size >= RESERVING_SIZE_MIN ? 1 : 0
    this.#admission = new PoolAdmission(
      { timers: nodeTimers, clock: nodeClock },
      { size, reserve, refusal: () => this.#timedOut() },
    )
  }

  /** Declares that one holder may use both sources. */
  link(other: SourceConnections): void {
    this.#admission.link(other.#admission)
  }

  /** The coordinator's part of the pool. */
  get share(): SharedPool {
    return {
      size: this.#size,
      take: () =>
        this.#limits.coordinator.tryAcquire() ? undefined : this.#wait('coordinator', this.waitMs),
      open: (open) => {
        this.#beginCheckout()
        return this.#health.unlessSilent(open(), (late) => late.release(false))
      },
      release: () => this.#limits.coordinator.release(),
    }
  }

  /** Fails with `DAL_UNAVAILABLE`. `holder` is given if the caller may use other sources before it releases the session. */
  acquire(holder?: ConnectionHolder): Promise<Session> {
    const permit = holder && this.#admission.request(holder, this.#label)
    const isFirst = holder === undefined || holder.permits.length === 1
    if (isFirst && !permit?.granted && this.#limits.local.tryAcquire()) return this.#connect(permit)
    return this.#acquireInTime(permit)
  }

  /** The waits for the permit, for the limit and for a new connection have one `connectTimeoutMs` together. */
  async #acquireInTime(permit: Permit | undefined): Promise<Session> {
    const deadlineMs = performance.now() + this.waitMs
    if (permit?.granted)
      await withTimeout(nodeTimers, this.waitMs, permit.granted, () => {
        const error = this.#timedOut()
        permit.cancel(error)
        if (!permit.isGranted) throw error
      })

    if (!this.#limits.local.tryAcquire())
      await this.#wait('local', deadlineMs - performance.now()).catch((error) => {
        permit?.release()
        throw error
      })

    const connecting = this.#connect(permit)
    return withTimeout(nodeTimers, Math.max(deadlineMs - performance.now(), 0), connecting, () => {
      connecting.then(
        (session) => session.release(),
        () => {},
      )
      throw this.#timedOut()
    })
  }

  async #wait(user: User, timeoutMs: number): Promise<void> {
    if (!(await this.#limits[user].acquire(Math.max(timeoutMs, 0)))) throw this.#timedOut()
  }

  /** The caller has taken a connection of the limit. It is returned, with the permit, when the session is released. */
  async #connect(permit: Permit | undefined): Promise<Session> {
    const release = (): void => {
      this.#limits.local.release()
      permit?.release()
    }

    this.#connecting++
    try {
      this.#beginCheckout()
      const session = await this.#pool.acquire()
      session.onRelease = release
      return session
    } catch (error) {
      release()
      throw error
    } finally {
      this.#connecting--
    }
  }

  #beginCheckout(): void {
    this.#health.checkNotSilent()
    this.#watchIfCrowded()
  }

  get #isCrowded(): boolean {
    const held = 2 * this.#size - this.#limits.local.free - this.#limits.coordinator.free
    return held > 0 && held >= Math.floor(this.#size / 2)
  }

  #watchIfCrowded(): void {
    if (this.#crowdedTimer || !this.onCrowded || !this.#isCrowded) return

    this.#crowdedTimer = nodeUnrefTimers.after(CROWDED_MS, () => {
      this.#crowdedTimer = undefined
      if (this.#isCrowded) this.onCrowded?.()
      this.#watchIfCrowded()
    })
  }

  /** Connections that have not opened yet point to the database, and not to the size of the pool. */
  #timedOut(): Error {
    const cause =
      this.#connecting > 0
        ? `new connections are still waiting for its answer; check that it is running, and that a pooler in front of it has free server connections`
        : `its pool is exhausted (poolSize is ${this.#size}); raise poolSize, or shorten the transactions and streams that hold its connections`
    return dalError(
      'DAL_UNAVAILABLE',
      `no connection to ${this.#label} within connectTimeoutMs, ${this.waitMs} ms: ${cause}`,
    )
  }
}
