import {
  type AsyncClosable,
  BackgroundTask,
  checkKnownOptions,
  checkRecord,
  describeError,
  invalidOption,
} from '../platform/base/index.ts'
import { nodeTaskWorld } from '../platform/host/index.ts'
import { TaskLog } from '../platform/telemetry/index.ts'
import type { Backend } from './backends/backend.ts'
import { GENERATION_PROPERTY, isLive, parseBody, sessionError } from './core/index.ts'
import { type Environment, nodeEnvironment } from './environment.ts'
import { SessionStore } from './frameworks/framework-store.ts'
import { type HonoMiddleware, honoMiddleware, type SessionCookieOptions } from './frameworks/hono.ts'
import { isUserId, type ResolvedSessionsOptions, type SessionData, type UserId } from './options.ts'
import { Problems } from './problems.ts'
import { Records } from './records/records.ts'
import { Repository } from './records/repository.ts'
import {
  isSessionId,
  newSessionId,
  type OwnCookie,
  SESSION_ID_FORM,
  Session,
  type WithRepository,
} from './session.ts'
import type { LegacyStore } from './takeover/take-over.ts'

/** A live session of a user. Its id is not stored, so it cannot be listed. */
export interface SessionInfo<Data extends object = SessionData> {
  /** Identifies the session for `destroyByHandle`. It cannot be used to log in, so a page may show it. */
  readonly handle: string
  readonly createdAt: Date
  /** Time of the last write or touch. */
  readonly lastSeenAt: Date
  readonly expiresAt: Date
  readonly data: Partial<Data>
}

/** Counters of this client since it connected. */
export interface SessionsStatus {
  /** Compare-and-set attempts, touches included. */
  readonly writes: number
  /** Attempts that lost to another write and were merged again. */
  readonly conflicts: number
  /** Saves that came after the session had ended. */
  readonly discardedSaves: number
  /** Sessions copied from connect-redis. */
  readonly takenOver: number
  /** The error of the last background sweep; undefined if it succeeded. */
  readonly sweepProblem: string | undefined
}

const HANDLE = /^[\w-]{32}$/
/** Deadline of a sweep's batch, in units of `timeoutMs`: the back end applies that to each connection and statement. */
const SWEEP_TIMEOUTS = 3
const SWEEP_BACKOFF_MS = 1_000

/** A client of a session store. Any number of processes can share the store. */
export class Sessions<Data extends object = SessionData> implements AsyncClosable {
  readonly #records: Records
  readonly #repository: Repository
  readonly #legacy: LegacyStore | undefined
  readonly #sweeper: BackgroundTask
  readonly #problems = new Problems()
  #inFlight = 0
  #drained: Promise<void> | undefined
  #onDrained: (() => void) | undefined
  #closing: Promise<void> | undefined
  #onClosed: (() => void) | undefined

  /** @internal */
  constructor(
    backend: Backend,
    legacy: LegacyStore | undefined,
    options: ResolvedSessionsOptions,
    environment: Environment = nodeEnvironment,
  ) {
    this.#records = new Records(backend, options.timeoutMs, environment)
    this.#repository = new Repository(this.#records, legacy, options, this.#problems)
    this.#legacy = legacy
    const intervalMs = options.sweepIntervalMs
    this.#sweeper = new BackgroundTask(nodeTaskWorld, {
      run: async () => ((await this.#sweepBatch()) > 0 ? 0 : intervalMs),
      timeoutMs: SWEEP_TIMEOUTS * options.timeoutMs,
      backoffMs: Math.min(SWEEP_BACKOFF_MS, intervalMs),
      backoffMsMax: intervalMs,
      reporter: new TaskLog(`sweep of expired sessions in ${backend.name}`),
    })
    if (backend.sweep && intervalMs > 0) this.#sweeper.schedule(intervalMs)
  }

  /** Returns a new `store` for express-session or @fastify/session. */
  store(): SessionStore {
    return new SessionStore(this.#run, this.#problems)
  }

  /** Returns Hono middleware that provides `c.get('session')` and saves it after the handler. */
  hono(cookie: SessionCookieOptions = {}): HonoMiddleware {
    return honoMiddleware((id, own) => this.#openWith(own, id), cookie)
  }

  /** Stores a new session under a random id. */
  async create(data: Partial<Data> = {}): Promise<Session<Data>> {
    checkRecord('sessions.create', 'data', data, 'an object')
    const session = await this.open(undefined)
    session.data = { ...data }
    await session.save()
    return session
  }

  /** Loads a session, and restarts its idle timeout. Undefined if the id is unknown, or the session has ended. */
  load(id: string | null | undefined): Promise<Session<Data> | undefined> {
    return this.#run(async (repository) => {
      const view = isSessionId(id) ? await repository.load(id) : undefined
      return view && new Session<Data>(this.#run, view)
    })
  }

  /** Loads a session, or else returns an empty one with a new id, which its first `save` stores. */
  async open(id: string | null | undefined): Promise<Session<Data>> {
    return (await this.load(id)) ?? new Session<Data>(this.#run, this.#repository.newView(newSessionId()))
  }

  /** Ends the session with this id, but not one that was regenerated from it. Resolves with true if it was live. */
  destroy(id: string | null | undefined): Promise<boolean> {
    return this.#run(async (repository) => {
      const replaced = isSessionId(id) ? await repository.destroy(id) : undefined
      return replaced !== undefined && isLive(replaced, repository.nowMs())
    })
  }

  /** Lists the live sessions of a user, the latest login first. Fails with `SESSION_USER_UNKNOWN` if `userOf` may hide some. */
  listOf(user: UserId): Promise<SessionInfo<Data>[]> {
    return this.#run(async ({ users, unidentified }) => {
      checkUser('listOf', user)
      const listed = await users.list(users.keyOf(user))
      await unidentified.throwIfAny(`listOf has found ${listed.length} of the user's sessions`)
      return listed.map(({ key, record }) => {
        const { [GENERATION_PROPERTY]: _, ...data } = parseBody(record.body)
        return {
          handle: users.handleOf(key, record),
          createdAt: new Date(record.createdAtMs),
          lastSeenAt: new Date(record.lastSeenAtMs),
          expiresAt: new Date(record.expiresAtMs),
          data: data as Partial<Data>,
        }
      })
    })
  }

  /**
   * Logs a user out everywhere, except in the session with the id `except`. Resolves with the number of sessions ended. If `userOf`
   * may hide some, it ends the others and fails with `SESSION_USER_UNKNOWN`.
   */
  destroyAllOf(
    user: UserId,
    options: {
      /** Id of a session to keep, usually the current one. Default: all sessions end. */
      readonly except?: string
    } = {},
  ): Promise<number> {
    return this.#run(async (repository) => {
      checkUser('destroyAllOf', user)
      checkKnownOptions('sessions.destroyAllOf', options, ['except'])
      if (options.except !== undefined) checkId('destroyAllOf', 'except', options.except)
      return repository.destroyAllOf(user, options.except)
    })
  }

  /** Returns the handle under which `listOf` shows the session with this id. */
  handleOf(id: string): string {
    checkId('handleOf', 'the id', id)
    return this.#repository.keyOf(id)
  }

  /**
   * Ends one session from `listOf(user)`, also if `regenerate` has changed its id since. Resolves with false if the user has no
   * such live session.
   */
  destroyByHandle(user: UserId, handle: string): Promise<boolean> {
    return this.#run(async ({ users }) => {
      checkUser('destroyByHandle', user)
      return (
        typeof handle === 'string' && HANDLE.test(handle) && users.revokeDevice(users.keyOf(user), handle)
      )
    })
  }

  /** Deletes the expired rows of an SQL database now, and counts them. Other stores expire keys themselves: 0. */
  sweep(): Promise<number> {
    return this.#run(async () => {
      let total = 0
      while (this.#closing === undefined) {
        const count = await this.#sweepBatch()
        if (count === 0) break
        total += count
      }
      return total
    })
  }

  get status(): SessionsStatus {
    const { writes, conflicts } = this.#records
    const { discardedSaves } = this.#repository
    const { takenOver } = this.#repository.unindexed
    const { problem } = this.#sweeper
    const sweepProblem = problem === undefined ? undefined : describeError(problem)
    return { writes, conflicts, discardedSaves, takenOver, sweepProblem }
  }

  /** Waits for the calls in flight and closes the connections. A client that was passed in stays open. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  readonly #run: WithRepository = async (work) => {
    if (this.#closing)
      throw sessionError(
        'SESSION_CLOSED',
        'the session client is closed; close it only after the HTTP server',
      )
    this.#inFlight++
    try {
      return await work(this.#repository)
    } finally {
      if (--this.#inFlight === 0) this.#onDrained?.()
    }
  }

  #openWith(cookie: OwnCookie, id: string | undefined): Promise<Session<Data>> {
    return this.#run(async (repository) => {
      let view = isSessionId(id) ? await repository.load(id) : undefined
      const record = view?.stored.record
      // A stored record may lack the cookie's date.
      const isUndated = record !== undefined && record.cookieExpiresAtMs === undefined
      if (isUndated && record.createdAtMs + (cookie.maxAgeMs ?? Infinity) <= repository.nowMs())
        view = void (await repository.destroy(id!))
      return new Session<Data>(this.#run, view ?? repository.newView(newSessionId()), cookie)
    })
  }

  async #sweepBatch(): Promise<number> {
    return (await this.#records.backend.sweep?.().catch((cause) => this.#records.fail(cause, 'unknown'))) ?? 0
  }

  /** After `close`: resolves when the calls in flight have ended. @internal */
  get callsFinished(): Promise<void> | undefined {
    return this.#drained
  }

  /** Calls `listener` when `close` has succeeded, so that the owner can forget this client. @internal */
  whenClosed(listener: () => void): void {
    this.#onClosed = listener
  }

  async #close(): Promise<void> {
    if (this.#inFlight > 0) {
      this.#drained = new Promise((resolve) => {
        this.#onDrained = resolve
      })
    }
    await Promise.all([this.#sweeper.finish(), this.#drained])
    await Promise.all([this.#records.backend.close(), this.#legacy?.close()])
    this.#onClosed?.()
  }
}

function checkUser(method: string, user: unknown): void {
  if (!isUserId(user))
    throw invalidOption(`sessions.${method}`, 'the user', user, 'a non-empty string or a number')
}

function checkId(method: string, name: string, id: unknown): void {
  if (!isSessionId(id)) throw invalidOption(`sessions.${method}`, name, id, SESSION_ID_FORM)
}
