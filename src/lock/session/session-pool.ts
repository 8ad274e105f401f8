import { invalidOption, isFenbuError } from '../../base/index.ts'
import { lockError } from '../core/index.ts'
import { type LockWorld, momentOf } from '../world.ts'
import { KeepAliveSession } from './keep-alive-session.ts'
import type { LockEngine, LockSession } from './lock-session.ts'

/** Each is a connection to some engines, and renewals to all. */
const TTLS_MAX = 16

/** The sessions of one process with an engine: one for each `ttlMs`, replaced when it is over. */
export class SessionPool {
  readonly #engine: LockEngine
  readonly #world: LockWorld
  readonly #byTtl = new Map<number, Promise<KeepAliveSession>>()
  #closed = false

  constructor(engine: LockEngine, world: LockWorld) {
    this.#engine = engine
    this.#world = world
  }

  /** One that was alive a moment ago. Fails with `LOCK_UNREACHABLE` or `LOCK_TABLE_UNUSABLE`. */
  async get(ttlMs: number): Promise<KeepAliveSession> {
    if (this.#closed) throw lockError('LOCK_CLOSED', 'the locks were closed')
    const known = this.#byTtl.get(ttlMs)
    const session = await known
    if (session?.alive) return session
    // Others may have seen its end first, and opened the next one.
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
    const opening = this.#open(ttlMs)
    this.#byTtl.set(ttlMs, opening)
    opening.catch(() => {
      if (this.#byTtl.get(ttlMs) === opening) this.#byTtl.delete(ttlMs)
    })
    return opening
  }

  async #open(ttlMs: number): Promise<KeepAliveSession> {
    let session: LockSession | undefined
    try {
      session = await this.#engine.open(ttlMs)
      // Opening takes several round trips, and most of a short life where the machine is busy.
      const sentAt = momentOf(this.#world)
      await session.renew()
      return new KeepAliveSession(session, sentAt, this.#world)
    } catch (cause) {
      await session?.close()
      if (isFenbuError(cause, 'LOCK_TABLE_UNUSABLE')) throw cause
      throw lockError('LOCK_UNREACHABLE', `${this.#engine.url} opened no session`, { cause })
    }
  }
}
