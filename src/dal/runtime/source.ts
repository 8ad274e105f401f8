import { abortable, isFenbuError, shownError, withTimeout } from '../../platform/base/index.ts'
import { peerTimers } from '../../platform/host/index.ts'
import type { DatabaseHandle } from '../../transaction/index.ts'
import { dalError } from '../core/index.ts'
import type { BaseEngine, Participant, Pool, PoolOptions } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import { ServerHealth } from './server-health.ts'
import { SourceConnections } from './source-connections.ts'

/** Called for each session of a pool before its use. Returns a promise if it must send statements. */
type Prepare = (session: Session) => Promise<void> | undefined

/** A pool that is opened on first use, and again after it was closed. */
export class LazyPool {
  readonly #engine: BaseEngine
  readonly #url: string
  readonly #options: PoolOptions
  readonly #health: ServerHealth
  readonly #checkOpen: () => void
  readonly #prepare: Prepare | undefined
  #opening: Promise<Pool> | undefined
  #pool: Pool | undefined

  /** `checkOpen` throws if no pool may be opened any more. */
  constructor(
    engine: BaseEngine,
    url: string,
    health: ServerHealth,
    size: number,
    checkOpen: () => void,
    prepare?: Prepare,
  ) {
    this.#prepare = prepare
    this.#checkOpen = checkOpen
    this.#engine = engine
    this.#url = url
    this.#options = { ...health.poolOptions, size }
    this.#health = health
  }

  async open(): Promise<Pool> {
    this.#checkOpen()
    this.#opening ??= this.#engine.openPool(this.#url, this.#options).then(
      (pool) => (this.#pool = pool),
      (error) => {
        this.#opening = undefined
        throw unavailable(this.#options.label, error)
      },
    )
    return this.#opening
  }

  /** Fails with `DAL_UNAVAILABLE`. */
  async acquire(): Promise<Session> {
    try {
      const pool = this.#pool ?? (await this.open())
      const session = await this.#health.unlessSilent(pool.acquire(), (late) => late.release())
      const preparing = this.#prepare?.(session)
      if (preparing) await this.#untilPrepared(session, preparing)
      return session
    } catch (cause) {
      throw unavailable(this.#options.label, cause)
    }
  }

  /** The statements that prepare a connection count as connecting: they have its time limit, and its error. */
  async #untilPrepared(session: Session, preparing: Promise<void>): Promise<void> {
    const { connectTimeoutMs } = this.#options
    try {
      await withTimeout(peerTimers, connectTimeoutMs, preparing, () => {
        session.disconnect?.()
        throw new Error(`a new connection has not answered within ${connectTimeoutMs} ms`)
      })
    } catch (error) {
      session.release()
      throw isFenbuError(error, 'DAL_CONNECTION_LOST') ? error.cause : error
    }
  }

  /** An abort of `signal` destroys the connection, so that nothing more of `action` reaches the database. */
  async use<Result>(action: (session: Session) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    const session = await this.acquire()
    try {
      signal?.throwIfAborted()
      return await abortable(action(session), signal)
    } finally {
      if (signal?.aborted) session.isLost = true
      session.release()
    }
  }

  /** Stops using the connections that may lead to a former primary. */
  renew(): void {
    this.#pool?.renew?.()
  }

  async close(): Promise<void> {
    const opening = this.#opening
    this.#opening = undefined
    const pool = await opening?.catch(() => undefined)
    if (this.#pool === pool) this.#pool = undefined
    await pool?.close()
  }
}

/** One primary database. */
export class Source {
  readonly name: string
  readonly url: string
  /** The driver's pool. Only commands take connections from it directly. */
  readonly pool: LazyPool
  /** The connections of `pool` for the application's statements and transactions. */
  readonly connections: SourceConnections
  /** For the layout, the catalog and health checks, which must not wait for connections that transactions hold. */
  readonly control: LazyPool
  readonly health: ServerHealth
  /** Counts the writes that this process has committed. */
  writes = 0
  readonly #openParticipant: () => Promise<Participant>
  #participant: Promise<Participant> | undefined

  constructor(
    engine: BaseEngine,
    url: string,
    given: PoolOptions,
    checkOpen: () => void,
    prepareFor: (origin: 'primary' | 'control') => Prepare,
  ) {
    this.health = new ServerHealth(engine, url, given)
    const options = this.health.poolOptions
    this.name = options.label
    this.url = url
    // `connections` enforces `poolSize` for local work, and again for a coordinator.
    const size = engine.sharding ? 2 * options.size : options.size
    this.pool = new LazyPool(engine, url, this.health, size, checkOpen, prepareFor('primary'))
    this.connections = new SourceConnections(this.pool, this.health)
    this.control = new LazyPool(engine, url, this.health, 2, checkOpen, prepareFor('control'))
    this.#openParticipant = async () => {
      checkOpen()
      return (await engine.sharding!.openParticipant?.(url)) ?? this.#sharePool()
    }
  }

  /**
   * Reads the layout or the catalog over a control connection. All statements for this source may be waiting for the result, so
   * a connection that does not answer in time is destroyed, and the check fails with `DAL_UNAVAILABLE`.
   */
  check<Result>(read: (session: Session) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    return this.health.check((limit) => this.control.use(read, limit), signal)
  }

  /** The database for `fenbu/transaction`. */
  async handle(): Promise<DatabaseHandle> {
    this.#participant ??= this.#openParticipant().catch((error) => {
      this.#participant = undefined
      throw error
    })
    return (await this.#participant).handle
  }

  async close(isCleanup = false): Promise<void> {
    const participant = await this.#participant?.catch(() => undefined)
    this.#participant = undefined
    await this.health.close([this.pool, this.control, participant], isCleanup)
  }

  async #sharePool(): Promise<Participant> {
    // `shards()` and the commands load this file too, and need no coordinator.
    const { sharePool } = await import('../../sql/internal.ts')
    const handle = (await this.pool.open()).handle!
    sharePool(handle, this.connections.share)
    return { handle, close: async () => {} }
  }
}

/** Errors of fenbu, such as a missing driver, say more than `DAL_UNAVAILABLE` would. */
export function unavailable(label: string, cause: unknown): unknown {
  if (isFenbuError(cause)) return cause
  return dalError(
    'DAL_UNAVAILABLE',
    `no connection to ${label}: ${shownError(cause)}; check that it is running`,
    { cause },
  )
}
