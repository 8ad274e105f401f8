import {
  type ConnectionHolder,
  type Permit,
  PoolAdmission,
  type Timer,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeTimers, nodeUnrefTimers } from '../../platform/engines/index.ts'
import type { SharedPool } from '../../transaction/internal.ts'
import { dalError } from '../core/index.ts'
import type { Pool } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import { ConnectionLimit, STALL_MS, type User } from './connection-limit.ts'
import type { ServerHealth } from './server-health.ts'

/** Interval at which a pool reports that half of its connections are in use, in ms. */
const CROWDED_MS = 1_000

/**
 * Gives out the `poolSize` connections of a source: docs/internals/connection-pools.md.
 *
 * Work that may need another source while it holds a connection of this one first gets a permit from the admission, so that
 * such holders do not deadlock. A single statement needs no permit. Both then take a connection within the limit that they
 * share with the coordinator, which has an admission of its own.
 */
export class SourceConnections {
  /** The longest wait for a connection, in ms. */
  readonly waitMs: number
  /** Called once a second while at least half of the connections are in use. */
  onCrowded: (() => void) | undefined
  readonly #pool: Pick<Pool, 'acquire'>
  readonly #health: ServerHealth
  readonly #label: string
  readonly #limit: ConnectionLimit
  readonly #admission: PoolAdmission
  #connecting = 0
  #crowdedTimer: Timer | undefined

  constructor(pool: Pick<Pool, 'acquire'>, health: ServerHealth) {
    const { label, size, connectTimeoutMs } = health.poolOptions
    this.#pool = pool
    this.#health = health
    this.#label = label
    this.waitMs = connectTimeoutMs
    // A stall must be noticed while its callers still wait.
    this.#limit = new ConnectionLimit(nodeUnrefTimers, size, Math.min(STALL_MS, connectTimeoutMs / 2))
    this.#admission = new PoolAdmission(nodeTimers, { size, refusal: deadlock, skipsCostlyMargin: true })
  }

  /** Declares that one holder may use both sources. */
  link(other: SourceConnections): void {
    this.#admission.link(other.#admission)
  }

  /** The coordinator's part of the limit. */
  get share(): SharedPool {
    return {
      size: this.#limit.size,
      take: () => (this.#limit.tryTake('coordinator') ? undefined : this.#wait('coordinator', this.waitMs)),
      open: (open) => {
        this.#beginCheckout()
        return this.#health.unlessSilent(open(), (late) => late.release(false))
      },
      release: () => this.#limit.release('coordinator'),
    }
  }

  /** Lets the limit see when a session of the coordinator is running a statement. */
  observe(session: Session): void {
    session.load = this.#limit
  }

  /** Fails with `DAL_UNAVAILABLE`. `holder` is given if the caller may use other sources before it releases the session. */
  acquire(holder?: ConnectionHolder): Promise<Session> {
    const permit = holder && this.#admission.request(holder, this.#label)
    const isFirst = holder === undefined || holder.permits.length === 1
    if (isFirst && !permit?.granted && this.#limit.tryTake('local')) return this.#connect(permit)
    return this.#acquireInTime(permit)
  }

  /** The waits for the permit, for the limit and for a new connection have one `connectTimeoutMs` together. */
  async #acquireInTime(permit: Permit | undefined): Promise<Session> {
    let deadlineMs = performance.now() + this.waitMs
    if (permit?.granted) deadlineMs = await this.#admitted(permit, permit.granted, deadlineMs)

    if (!this.#limit.tryTake('local'))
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

  /** Returns the new deadline. It is extended while the pool has room, and only the reserve keeps the request waiting. */
  async #admitted(permit: Permit, granted: Promise<void>, deadlineMs: number): Promise<number> {
    let extendedMs = deadlineMs
    while (!permit.isGranted)
      await withTimeout(nodeTimers, this.waitMs, granted, () => {
        const admission = this.#admission
        const hasRoom = admission.granted.size + admission.waiting.size <= admission.size
        if (!hasRoom) permit.cancel(this.#timedOut())
        extendedMs += this.waitMs
      })
    return extendedMs
  }

  #wait(user: User, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = nodeTimers.after(Math.max(timeoutMs, 0), () => {
        endWait()
        reject(this.#timedOut())
      })
      const endWait = this.#limit.wait(user, () => {
        timer.cancel()
        resolve()
      })
    })
  }

  /** The caller has taken a connection of the limit. It is returned, with the permit, when the session is released. */
  async #connect(permit: Permit | undefined): Promise<Session> {
    const limit = this.#limit
    const release = (): void => {
      limit.release('local')
      permit?.release()
    }

    this.#connecting++
    limit.busy++
    try {
      this.#beginCheckout()
      const session = await this.#pool.acquire()
      session.load = limit
      session.onRelease = release
      return session
    } catch (error) {
      release()
      throw error
    } finally {
      this.#connecting--
      limit.busy--
    }
  }

  #beginCheckout(): void {
    this.#health.checkNotSilent()
    this.#watchIfCrowded()
  }

  get #isCrowded(): boolean {
    const { held, size } = this.#limit
    return held > 0 && held >= Math.floor(size / 2)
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
    const { size } = this.#limit
    const cause =
      this.#connecting > 0
        ? `new connections are still waiting for its answer; check that it is running, and that a pooler in front of it has free server connections`
        : `its pool is exhausted (poolSize is ${size}); raise poolSize, or shorten the transactions and streams that hold its connections`
    return dalError(
      'DAL_UNAVAILABLE',
      `no connection to ${this.#label} within connectTimeoutMs, ${this.waitMs} ms: ${cause}`,
    )
  }
}

function deadlock(label: string, size: number): Error {
  return dalError(
    'DAL_UNAVAILABLE',
    `no connection to ${label}: its pool is exhausted (poolSize is ${size}) by transactions that each wait for a further connection; retry the transaction, or raise poolSize`,
  )
}
