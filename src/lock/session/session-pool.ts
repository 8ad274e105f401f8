import { runDetached } from '../../platform/async-context/index.ts'
import { invalidOption, isFenbuError, shownError } from '../../platform/base/index.ts'
import { lockError } from '../core/index.ts'
import { type LockWorld, momentOf } from '../world.ts'
import { KeepAliveSession } from './keep-alive-session.ts'
import type { LockEngine } from './lock-session.ts'
import { withRequestLimit } from './request-limit.ts'

/** Each session costs renewals, and on some engines a connection. */
const TTLS_MAX = 16
/** After a stall, one attempt can find the connection closed, and the next one the session of a shared connection expired. */
const OPEN_ATTEMPTS_MAX = 3
/** The errors with which a shared ZooKeeper connection reports that it has ended, or that its session has. */
const INTERRUPTIONS = ['COORDINATION_CONNECTION_LOSS', 'COORDINATION_SESSION_EXPIRED', 'LOCK_LOST']
/** Errors that no retry cures, and whose message names the remedy. */
const MISCONFIGURATIONS = ['LOCK_TABLE_UNUSABLE', 'ENGINE_TABLE_MISSING', 'ENGINE_EVICTS']

/** The sessions of one process with an engine: one per `ttlMs`, replaced when it expires. */
export class SessionPool {
  readonly #engine: LockEngine
  readonly #world: LockWorld
  readonly #onAnswer: (() => void) | undefined
  readonly #byTtl = new Map<number, Promise<KeepAliveSession>>()
  /** The session that was last opened for each TTL. */
  readonly #opened = new Map<number, KeepAliveSession>()
  #closed = false

  constructor(engine: LockEngine, world: LockWorld, onAnswer?: () => void) {
    this.#onAnswer = onAnswer
    this.#engine = engine
    this.#world = world
  }

  /** The live session, if there is one already. */
  current(ttlMs: number): KeepAliveSession | undefined {
    const session = this.#opened.get(ttlMs)
    return !this.#closed && session?.alive ? session : undefined
  }

  /** A live session with any TTL, if there is one already. */
  any(): KeepAliveSession | undefined {
    return [...this.#opened.keys()].map((ttlMs) => this.current(ttlMs)).find(Boolean)
  }

  /** Returns a live session. Fails with `LOCK_UNREACHABLE`, `LOCK_TABLE_UNUSABLE` or `ENGINE_TABLE_MISSING`. */
  async get(ttlMs: number): Promise<KeepAliveSession> {
    const known = this.#byTtl.get(ttlMs)
    const session = await known
    if (this.#closed) throw lockError('LOCK_CLOSED', 'the locks were closed')
    if (session?.alive) return session
    // A concurrent caller may already have opened the replacement.
    const next = this.#byTtl.get(ttlMs)
    return await (next === undefined || next === known ? this.#replace(ttlMs, session) : next)
  }

  async close(): Promise<void> {
    this.#closed = true
    const all = [...this.#byTtl.values()]
    this.#byTtl.clear()
    await Promise.allSettled(all.map(async (session) => (await session).close()))
  }

  #replace(ttlMs: number, former: KeepAliveSession | undefined): Promise<KeepAliveSession> {
    if (this.#byTtl.size >= TTLS_MAX && former === undefined)
      throw invalidOption('lock', 'ttlMs', ttlMs, `at most ${TTLS_MAX} different values in one process`)
    void former?.close()
    this.#opened.delete(ttlMs)
    // The timers of the session outlive the request that needs it first.
    const opening = runDetached(() => this.#open(ttlMs, former !== undefined))
    this.#byTtl.set(ttlMs, opening)
    opening.catch(() => {
      if (this.#byTtl.get(ttlMs) === opening) this.#byTtl.delete(ttlMs)
    })
    return opening
  }

  /**
   * A process that has stalled learns only from its next request that the engine has closed its connection meanwhile. That says
   * nothing about the engine, so the attempt is repeated.
   */
  async #open(ttlMs: number, isReplacement: boolean): Promise<KeepAliveSession> {
    const { clock } = this.#world
    const giveUpMs = clock.monotonicMs() + ttlMs
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#openOnce(ttlMs)
      } catch (cause) {
        if (isFenbuError(cause) && MISCONFIGURATIONS.includes(cause.code)) throw cause

        const wasInterrupted =
          isFenbuError(cause) &&
          (INTERRUPTIONS.includes(cause.code) || (isReplacement && cause.outcome === 'unknown'))
        const mayRepeat = attempt < OPEN_ATTEMPTS_MAX && clock.monotonicMs() < giveUpMs && !this.#closed
        if (wasInterrupted && mayRepeat) continue

        const message = `cannot open a session with ${this.#engine.url}: ${shownError(cause)}`
        throw lockError('LOCK_UNREACHABLE', message, { cause })
      }
    }
  }

  async #openOnce(ttlMs: number): Promise<KeepAliveSession> {
    const session = await this.#engine.open(ttlMs)
    try {
      // Validity starts at a renewal: opening takes several round trips, which can use up most of a short TTL.
      const sentAt = momentOf(this.#world)
      await session.renew()
      const opened = new KeepAliveSession(
        withRequestLimit(session, this.#world),
        sentAt,
        this.#world,
        this.#onAnswer,
      )
      this.#opened.set(ttlMs, opened)
      return opened
    } catch (error) {
      await session.close()
      throw error
    }
  }
}
