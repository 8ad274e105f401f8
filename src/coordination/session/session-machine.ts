import { disconnectTimeMs } from '../../platform/base/index.ts'

/** The state of a client's session. */
export type ClientState = 'connecting' | 'connected' | 'suspended' | 'lost' | 'closed'

/** The id and password with which a session is resumed, and its timeout. */
export interface SessionIdentity {
  readonly id: bigint
  readonly password: Uint8Array
  readonly timeoutMs: number
}

/** The effects of the session machine. Each is called at the moment when it must take effect. */
export interface SessionOutput {
  /**
   * Opens a connection. The driver responds with `opened` or `disconnected`. If `isNew`, there is no session to present,
   * so the driver may send the ConnectRequest early, and to several servers.
   */
  dial(isNew: boolean): void
  /**
   * Sends the ConnectRequest; `undefined` requests a new session. The driver responds with `accepted`, `refused` or
   * `disconnected`.
   */
  handshake(session: SessionIdentity | undefined): void
  /** Sends the credentials. The driver responds with `authenticated`, at once if there are none. */
  authenticate(): void
  ping(): void
  /** Sends closeSession. The driver responds with `sessionClosed`. */
  closeSession(): void
  /** Destroys the connection. No `disconnected` follows. */
  disconnect(reason: string): void
  /** Like `disconnect`, but the driver still reports an answer to the ConnectRequest of `sentMs`, with `resumedLate`. */
  abandon(sentMs: number): void
  /** Signals that requests may be sent. `fresh` is true for a new session. */
  established(fresh: boolean): void
  state(state: ClientState): void
}

export interface SessionConfig {
  /** Time to select a server and complete the handshake, ms. */
  readonly attemptTimeoutMs: number
  /** Time for the last requests and the closeSession to be answered, ms. */
  readonly closeTimeoutMs: number
  /** Backoff with jitter after `failures` consecutive failures, in ms. */
  retryDelayMs(failures: number): number
}

type Phase =
  | 'idle'
  | 'waiting'
  | 'dialing'
  | 'handshaking'
  | 'closing-expired'
  | 'authenticating'
  | 'connected'
  | 'closing'
  | 'closed'

/** The phases in which the session is attached to this connection. */
const JOINED: readonly Phase[] = ['authenticating', 'connected']

/** Checks of a live connection per session timeout. Their interval bounds how late a failure is detected. */
const CHECKS_PER_TIMEOUT = 12
/** Shortest time that a server gets to resume a session, in ms. */
const RESUME_TIMEOUT_MS_MIN = 500

/**
 * A client's session as a pure state machine. Every method takes the current monotonic time.
 *
 * The session is a lease. The server counts it from the last packet that it received, which is no earlier than the send
 * time of the last *answered* packet. The client declares the session lost one timeout after that send time, and so
 * never later than the server. A lost session is never resumed: if a server still has it, the client closes it there
 * first, so that its ephemeral nodes are deleted at once.
 *
 * Deliver pending input before `tick`, so that a stalled process reads before it declares a timeout.
 */
export class SessionMachine {
  readonly #config: SessionConfig
  #phase: Phase = 'idle'
  #state: ClientState = 'connecting'
  #session: SessionIdentity | undefined
  #lost = false
  /** True until the session is connected for the first time. */
  #fresh = false
  #count = 0
  #failures = 0
  #leaseEndsMs = 0
  /** The end of the lease before the present connection resumed the session. */
  #formerLeaseEndsMs = 0
  #handshakeSentMs = 0
  /** Shortest round trip of the last established connection, or the duration of a late resumption after it. */
  #roundTripMs = 0
  #attemptEndsMs = 0
  #lastSentMs = 0
  #lastReceivedMs = 0
  #phaseEndsMs = 0

  constructor(config: SessionConfig) {
    this.#config = config
  }

  get state(): ClientState {
    return this.#state
  }

  get connected(): boolean {
    return this.#phase === 'connected'
  }

  /** True if the session is attached to this connection, authenticated or not. */
  get joined(): boolean {
    return JOINED.includes(this.#phase)
  }

  /** The current session, unless it was declared lost. */
  get session(): SessionIdentity | undefined {
    return this.#lost ? undefined : this.#session
  }

  /** Number of sessions so far. */
  get count(): number {
    return this.#count
  }

  start(nowMs: number, out: SessionOutput): void {
    if (this.#phase === 'idle') this.#dial(nowMs, out)
  }

  /** `nowMs` must not be later than the sending of the ConnectRequest, because the lease counts from it. */
  opened(nowMs: number, out: SessionOutput): void {
    this.#phase = 'handshaking'
    this.#handshakeSentMs = nowMs
    if (this.session !== undefined) this.#limitResumption()
    out.handshake(this.#session)
  }

  /**
   * Called when an abandoned connection has resumed the session after all. Its server was only slow, so the lease is
   * renewed and the next attempt gets more time. The connection is useless, because that attempt takes the session from it.
   */
  resumedLate(id: bigint, sentMs: number, nowMs: number): void {
    if (this.session?.id !== id) return
    this.#leaseEndsMs = Math.max(this.#leaseEndsMs, sentMs + this.session.timeoutMs)
    this.#roundTripMs = nowMs - sentMs
    if (this.#phase === 'handshaking') this.#limitResumption()
  }

  accepted(session: SessionIdentity, out: SessionOutput): void {
    const former = this.#session
    if (this.#lost && former?.id === session.id) {
      this.#phase = 'closing-expired'
      out.closeSession()
      return
    }
    if (former?.id !== session.id) {
      if (former !== undefined) this.#lose(out)
      this.#count++
      this.#fresh = true
    }
    this.#session = session
    this.#lost = false
    this.#formerLeaseEndsMs = this.#leaseEndsMs
    this.#leaseEndsMs = this.#handshakeSentMs + session.timeoutMs
    this.#phaseEndsMs = this.#attemptEndsMs
    this.#phase = 'authenticating'
    out.authenticate()
  }

  /** Called when the server has accepted the credentials. Until then no request is sent, and the attempt can fail. */
  authenticated(nowMs: number, out: SessionOutput): void {
    if (this.#phase !== 'authenticating') return
    const fresh = this.#fresh
    this.#fresh = false
    this.#failures = 0
    this.#roundTripMs = nowMs - this.#handshakeSentMs
    this.#lastSentMs = nowMs
    this.#lastReceivedMs = nowMs
    this.#phase = 'connected'
    out.established(fresh)
    this.#enter('connected', out)
  }

  /**
   * Called when the server rejects the credentials. Each attempt renews the session on the server, so a client whose user
   * was removed would hold its locks for ever. Instead the attempt does not count, and the client closes the session once
   * its lease has ended.
   */
  credentialsRefused(): void {
    if (this.#phase === 'authenticating' && !this.#fresh) this.#leaseEndsMs = this.#formerLeaseEndsMs
  }

  /** Called when the server does not know the session or rejects its password. */
  refused(nowMs: number, out: SessionOutput): void {
    const known = this.#session !== undefined
    if (known) this.#lose(out)
    this.#session = undefined
    this.#lost = false
    out.disconnect('the server refused the session')
    if (known) this.#dial(nowMs, out)
    else this.#retry(nowMs)
  }

  /** Called for every packet sent. */
  sent(nowMs: number): void {
    this.#lastSentMs = nowMs
  }

  /** Called for every packet received. */
  received(nowMs: number): void {
    this.#lastReceivedMs = nowMs
  }

  /** Extends the lease: the server answered a packet sent at `sentMs`, so the session was alive then. */
  acknowledged(sentMs: number): void {
    const timeoutMs = this.#session?.timeoutMs ?? 0
    this.#leaseEndsMs = Math.max(this.#leaseEndsMs, sentMs + timeoutMs)
    this.#roundTripMs = Math.min(this.#roundTripMs, this.#lastReceivedMs - sentMs)
  }

  /** Called when closeSession is answered. */
  sessionClosed(nowMs: number, out: SessionOutput): void {
    if (this.#phase === 'closing') {
      out.disconnect('closed')
      this.#end(out)
    } else if (this.#phase === 'closing-expired') {
      this.#session = undefined
      this.#lost = false
      out.disconnect('the lost session is closed')
      this.#dial(nowMs, out)
    }
  }

  /** Called when the connection has closed or could not be opened. */
  disconnected(nowMs: number, out: SessionOutput): void {
    if (this.#phase === 'closing') this.#end(out)
    else if (this.#phase !== 'closed') this.#suspend(nowMs, out)
  }

  /** `silentMs`: the time for which the server has already left a request unanswered. */
  close(nowMs: number, out: SessionOutput, silentMs = 0): void {
    if (this.#phase === 'closed' || this.#phase === 'closing') return
    if (this.joined) {
      this.#phase = 'closing'
      this.#phaseEndsMs = nowMs + disconnectTimeMs(silentMs, this.#config.closeTimeoutMs)
      out.closeSession()
    } else {
      out.disconnect('closed')
      this.#end(out)
    }
  }

  /**
   * Checks the timeouts. `oldestUnansweredMs` is the send time of the oldest unanswered packet: the server counts as
   * unresponsive only if it has had time to answer one.
   */
  tick(nowMs: number, oldestUnansweredMs: number | undefined, out: SessionOutput): void {
    if (this.#phase === 'closed' || this.#phase === 'idle') return
    if (this.#phase === 'closing') {
      if (nowMs < this.#phaseEndsMs) return
      out.disconnect('the server did not answer closeSession in time')
      this.#end(out)
      return
    }
    this.#checkLease(nowMs, out)
    if (this.state === 'closed') return
    if (this.#phase === 'connected') this.#checkResponsive(nowMs, oldestUnansweredMs, out)
    else if (nowMs >= this.#phaseEndsMs) this.#phaseTimedOut(nowMs, out)
  }

  /** Time of the next `tick`, or undefined if none is needed. */
  wakeAtMs(nowMs: number): number | undefined {
    if (this.#phase === 'closed' || this.#phase === 'idle') return undefined
    const timeoutMs = this.session?.timeoutMs
    const next = this.#phase === 'connected' ? this.#nextCheckMs(nowMs, timeoutMs!) : this.#phaseEndsMs
    return timeoutMs === undefined || this.#phase === 'closing' ? next : Math.min(next, this.#leaseEndsMs)
  }

  /** Includes the times of the next ping and of the end of a silence: a later check would shorten the time to resume. */
  #nextCheckMs(nowMs: number, timeoutMs: number): number {
    const dueMs = [this.#lastSentMs + timeoutMs / 3, this.#lastReceivedMs + (2 * timeoutMs) / 3]
    return Math.min(nowMs + timeoutMs / CHECKS_PER_TIMEOUT, ...dueMs.filter((atMs) => atMs > nowMs))
  }

  #checkLease(nowMs: number, out: SessionOutput): void {
    if (this.session === undefined || nowMs < this.#leaseEndsMs) return
    const wasJoined = this.joined
    if (wasJoined) out.disconnect('the session timeout passed without an answer')
    this.#lose(out)
    if (wasJoined) this.#dial(nowMs, out)
  }

  #checkResponsive(nowMs: number, oldestUnansweredMs: number | undefined, out: SessionOutput): void {
    const thirdMs = this.#session!.timeoutMs / 3
    const asked = oldestUnansweredMs !== undefined && nowMs - oldestUnansweredMs >= thirdMs
    if (asked && nowMs - this.#lastReceivedMs >= 2 * thirdMs) {
      out.disconnect('the server is unresponsive')
      this.#suspend(nowMs, out)
    } else if (nowMs - this.#lastSentMs >= thirdMs) out.ping()
  }

  /**
   * A session is presented to one server at a time, because a second server would take it from the first. So a silent
   * server may use only half of the remaining lease, unless the link is too slow for that.
   */
  #limitResumption(): void {
    const sentMs = this.#handshakeSentMs
    const limitMs = Math.max((this.#leaseEndsMs - sentMs) / 2, 1.5 * this.#roundTripMs, RESUME_TIMEOUT_MS_MIN)
    this.#phaseEndsMs = Math.min(this.#attemptEndsMs, sentMs + limitMs)
  }

  #phaseTimedOut(nowMs: number, out: SessionOutput): void {
    if (this.#phase === 'waiting') this.#dial(nowMs, out)
    else {
      const wasCutShort = this.session !== undefined && this.#phaseEndsMs < this.#attemptEndsMs
      if (wasCutShort) out.abandon(this.#handshakeSentMs)
      else out.disconnect('the server did not answer in time')
      this.#retry(nowMs)
    }
  }

  #suspend(nowMs: number, out: SessionOutput): void {
    if (this.#phase === 'connected') this.#enter('suspended', out)
    this.#retry(nowMs)
  }

  #retry(nowMs: number): void {
    this.#phase = 'waiting'
    this.#phaseEndsMs = nowMs + this.#config.retryDelayMs(this.#failures)
    this.#failures++
  }

  #dial(nowMs: number, out: SessionOutput): void {
    this.#phase = 'dialing'
    this.#attemptEndsMs = nowMs + this.#config.attemptTimeoutMs
    this.#phaseEndsMs = this.#attemptEndsMs
    out.dial(this.#session === undefined)
  }

  #lose(out: SessionOutput): void {
    if (this.#lost) return
    this.#lost = true
    // The application never saw a session that did not reach `connected`.
    if (this.#state === 'connecting') return
    this.#enter('lost', out)
  }

  #end(out: SessionOutput): void {
    this.#phase = 'closed'
    this.#enter('closed', out)
  }

  #enter(state: ClientState, out: SessionOutput): void {
    if (this.#state === state) return
    this.#state = state
    out.state(state)
  }
}
