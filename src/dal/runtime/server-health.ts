import type { Socket } from 'node:net'
import {
  CLOSE_SILENCE_MS,
  isFenbuError,
  runWithTimeout,
  TIMER_MS_MAX,
  withTimeout,
} from '../../platform/base/index.ts'
import { peerTimers } from '../../platform/host/index.ts'
import { OwnedSockets } from '../../sql/connection/index.ts'
import { dalError } from '../core/index.ts'
import type { BaseEngine, PoolOptions } from '../engines/engine.ts'

/** Time for the statements of a check, in ms. Its deadline also includes `connectTimeoutMs`. */
export const CHECK_STATEMENTS_MS = 5_000
/** Time for which a close waits for a function of the application, which may be waiting for that close, in ms. */
export const DRAIN_MS = 10_000
/** Work that can do without a server waits this long for its answer, in ms. */
const OVERDUE_MS = 2_000
/** The shortest time that a server gets to accept or refuse a new connection before it counts as silent, in ms. */
const HANDSHAKE_MS = 3_000
/** Interval at which a close that has not ended tests whether the server is silent, in ms. */
const CLOSE_PROBE_MS = 1_000
/** Time for which `examine` waits for a check before it tries a new connection, in ms. */
const EXAMINE_AFTER_MS = 250
/** Time for which the server must then answer nothing: at least this many ms, and otherwise half of `connectTimeoutMs`. */
const EXAMINE_MS_MIN = 5_000
/** Time after a server has proved silent in which its callers are refused at once, so that the queues of all pools empty, in ms. */
const REFUSAL_MS = 1_000

/**
 * Tracks whether one database server answers, and holds the sockets of all pools that lead to it.
 *
 * Statements have no deadline, because a long one is legitimate. A server whose machine has vanished closes no connection, so
 * its statements would wait for ever, and their transactions would keep their connections and locks in the other sources. A new
 * connection tells the two cases apart: a busy server, or its pooler, still completes or refuses the handshake within
 * `connectTimeoutMs`, or answers on another connection meanwhile.
 */
export class ServerHealth {
  /** The options for each pool of this server, with which it reports its sockets. */
  readonly poolOptions: PoolOptions
  readonly #engine: BaseEngine
  readonly #url: string
  readonly #sockets = new Set<Socket>()
  /** The functions that fail the checkouts in progress. */
  readonly #checkouts = new Set<() => void>()
  #refusesUntilMs = 0
  #checksInFlight = 0
  /** Monotonic time since which checks have been in flight without an answer, in ms. */
  #waitingSinceMs = 0
  /** The error of the last check, if the server has let it wait before it failed. */
  #timeout: unknown
  /** True if a connection was made since the start, and since the server last left a check or a probe unanswered. */
  #hasConnected = false
  #probe: Promise<boolean> | undefined
  /** Ends the connections of the probes, which would keep the process alive after a close. */
  #probeController = new AbortController()
  /** True from the start of a close until the next connection is made. */
  #isClosing = false

  constructor(engine: BaseEngine, url: string, options: PoolOptions) {
    this.#engine = engine
    this.#url = url
    const onSocket = (socket: Socket): void => {
      if (this.#sockets.has(socket)) return
      this.#hasConnected = true
      this.#isClosing = false
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    }
    this.poolOptions = { ...options, onSocket, sockets: new OwnedSockets() }
  }

  /** True if the server lets checks wait. A server that refuses connections is not overdue, because asking it costs no time. */
  get isOverdue(): boolean {
    return this.#timeout !== undefined || this.#waitedMs > OVERDUE_MS
  }

  /**
   * Runs a short read with a deadline, at which its signal aborts and it fails with `DAL_UNAVAILABLE`. After such a failure,
   * callers wait only during the first `OVERDUE_MS` of the next check, which continues without them.
   */
  check<Result>(read: (signal: AbortSignal) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    if (this.#hasJustProvedSilent) return Promise.reject(this.#silent())

    const timeout = this.#timeout
    if (timeout === undefined) return this.#run(read, signal)

    const leftMs = OVERDUE_MS - this.#waitedMs
    if (leftMs <= 0) return Promise.reject(timeout)
    return withTimeout(peerTimers, leftMs, this.#run(read, signal), () => {
      throw timeout
    })
  }

  /** Settles like `work`, but fails with `DAL_UNAVAILABLE` after `OVERDUE_MS`, or at once if the server is overdue. */
  unlessOverdue<Result>(work: Promise<Result>, isOverdue: boolean = this.isOverdue): Promise<Result> {
    return withTimeout(peerTimers, isOverdue ? 0 : OVERDUE_MS, work, () => {
      const message = `${this.poolOptions.label} has not answered within ${OVERDUE_MS} ms; check that it is running, and retry`
      throw dalError('DAL_UNAVAILABLE', message)
    })
  }

  /**
   * Settles like `checkout`, but fails with `DAL_UNAVAILABLE` when the server proves silent. A connection that is still opening
   * has no socket here that could be destroyed.
   */
  unlessSilent<Connection>(
    checkout: Promise<Connection>,
    release: (late: Connection) => void,
  ): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const fail = (): void => reject(this.#silent())
      this.#checkouts.add(fail)
      checkout.then(
        (connection) => (this.#checkouts.delete(fail) ? resolve(connection) : release(connection)),
        (error) => {
          this.#checkouts.delete(fail)
          reject(error)
        },
      )
    })
  }

  /** Fails if the server has just proved silent. Otherwise each caller in the queue of its pool would try to connect in turn. */
  checkNotSilent(): void {
    if (this.#hasJustProvedSilent) throw this.#silent()
  }

  /**
   * Tests whether the server is silent as soon as `check` is slow, so that the result comes while the callers of other sources
   * still wait. The slow check itself proves nothing, because a pooler without a free server connection holds it back.
   */
  examine(check: Promise<void>): void {
    const limitMs = Math.max(EXAMINE_MS_MIN, this.poolOptions.connectTimeoutMs / 2)
    withTimeout<unknown>(
      peerTimers,
      EXAMINE_AFTER_MS,
      check,
      () => void this.#disconnectIfSilent(limitMs),
    ).catch(
      // The statements that need the server report a failed check.
      () => {},
    )
  }

  /** Called when a check has failed after `waitedMs`. If the server then proves silent, the statements on all its connections fail. */
  suspect(waitedMs: number): void {
    // A timer may fire a little early. A check that has failed sooner than that was refused, and so was answered.
    if (waitedMs >= 0.9 * this.poolOptions.connectTimeoutMs) this.#hasConnected = false
    // A close probes the server itself, and the checks that it interrupts may fail after its end.
    if (this.#sockets.size > 0 && !this.#isClosing) void this.#disconnectIfSilent()
  }

  /**
   * Waits for work that ends with the last statement on this server, as long as the server is not silent. With
   * `isCleanup`, the application has no statement in flight, and the server gets only the time of any cleanup.
   */
  async drain(work: Promise<unknown>, isCleanup = false): Promise<void> {
    const limitMsMax = isCleanup ? CLOSE_SILENCE_MS - CLOSE_PROBE_MS : TIMER_MS_MAX
    const ended = work.then(() => true)
    while (!(await withTimeout(peerTimers, CLOSE_PROBE_MS, ended, () => false)))
      if (await Promise.race([ended, this.#disconnectIfSilent(Math.min(this.#handshakeLimitMs, limitMsMax))]))
        return
  }

  /** Closes the pools of this server. */
  async close(pools: readonly ({ close(): Promise<void> } | undefined)[], isCleanup = false): Promise<void> {
    this.#isClosing = true
    await this.drain(Promise.all(pools.map((pool) => pool?.close())), isCleanup)

    this.#probeController.abort()
    this.#probeController = new AbortController()
    if (this.#hasJustProvedSilent) this.poolOptions.sockets?.destroy()

    // A driver closes only its half of a connection. Without an answer, the other half would keep the process alive.
    for (const socket of this.#sockets) socket.unref()
  }

  get #hasJustProvedSilent(): boolean {
    return performance.now() < this.#refusesUntilMs
  }

  get #waitedMs(): number {
    return this.#checksInFlight > 0 ? performance.now() - this.#waitingSinceMs : 0
  }

  async #run<Result>(
    read: (signal: AbortSignal) => Promise<Result>,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    const { label, connectTimeoutMs } = this.poolOptions
    const timeoutMs = Math.min(connectTimeoutMs + CHECK_STATEMENTS_MS, TIMER_MS_MAX)
    const timedOut = (): Error =>
      dalError(
        'DAL_UNAVAILABLE',
        `${label} has not answered a check of its layout or schema within ${timeoutMs} ms; check that it is running and that a pooler in front of it has free server connections, and retry`,
      )

    const startMs = performance.now()
    if (this.#checksInFlight++ === 0) this.#waitingSinceMs = startMs
    let timeout: unknown
    try {
      return await runWithTimeout(peerTimers, { timeoutMs, timedOut, signal }, read)
    } catch (error) {
      const waitedMs = performance.now() - startMs
      const hasWaited = waitedMs >= Math.min(OVERDUE_MS, connectTimeoutMs / 2)
      if (hasWaited && isOutage(error)) timeout = error
      else if (hasWaited && signal?.aborted) timeout = timedOut()
      if (timeout !== undefined) this.suspect(waitedMs)
      throw error
    } finally {
      this.#checksInFlight--
      this.#timeout = timeout
      if (timeout === undefined) this.#waitingSinceMs = performance.now()
    }
  }

  /** A healthy server may need all of `connectTimeoutMs`, for example behind a slow DNS or LDAP server. */
  get #handshakeLimitMs(): number {
    return Math.max(HANDSHAKE_MS, this.#hasConnected ? this.poolOptions.connectTimeoutMs : 0)
  }

  /** Resolves with true if the server is silent. It spares connections that were made during the probe. */
  #disconnectIfSilent(limitMs: number = this.#handshakeLimitMs): Promise<boolean> {
    const suspects = [...this.#sockets]
    const bytesRead = (): number => suspects.reduce((sum, socket) => sum + socket.bytesRead, 0)
    const bytesBefore = bytesRead()

    this.#probe ??= this.#ignoresHandshake(limitMs).then((ignoresHandshake) => {
      this.#probe = undefined
      if (!ignoresHandshake || bytesRead() > bytesBefore) return false

      this.#hasConnected = false
      const hasNewConnection = [...this.#sockets].some((socket) => !suspects.includes(socket))
      if (!hasNewConnection) this.#failCheckouts()
      for (const socket of suspects) socket.destroy()
      return true
    })
    return this.#probe
  }

  #failCheckouts(): void {
    this.#refusesUntilMs = performance.now() + REFUSAL_MS
    for (const fail of this.#checkouts) fail()
    this.#checkouts.clear()
  }

  #silent(): Error {
    const message = `${this.poolOptions.label} answers neither a new connection nor an open one; check that it is running, and retry`
    return dalError('DAL_UNAVAILABLE', message)
  }

  async #ignoresHandshake(limitMs: number): Promise<boolean> {
    // The driver's own limit is longer, because its error does not reliably show that it was a timeout.
    const options = {
      ...this.poolOptions,
      size: 1,
      connectTimeoutMs: Math.min(limitMs + 1_000, TIMER_MS_MAX),
    }
    const handshake = this.#engine.handshake?.(this.#url, options, this.#probeController.signal)
    if (!handshake) return false

    const isUnreachable = (error: NodeJS.ErrnoException): boolean =>
      error.code === 'EHOSTUNREACH' || error.code === 'ENETUNREACH'
    return withTimeout(
      peerTimers,
      limitMs,
      handshake.then(() => false, isUnreachable),
      () => true,
    )
  }
}

/** True for the error of a server that is down or silent. */
export function isOutage(error: unknown): boolean {
  return isFenbuError(error, 'DAL_UNAVAILABLE') || isFenbuError(error, 'DAL_CONNECTION_LOST')
}
