import {
  boundedWait,
  CLOSE_SILENCE_MS,
  type Clock,
  onAbort,
  TIMER_MS_MAX,
  type Timers,
} from '../../platform/base/index.ts'
import { type ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import type { ConnectionLog } from '../../platform/engines/shared.ts'
import { Alarm, type Connection, nodeClock, nodeTimers } from '../../platform/host/index.ts'
import {
  ANY_WATCH,
  type CallOptions,
  type ClientWatch,
  type ConnectRequest,
  coordinationError,
  EVENT_TYPE,
  PASSWORD_BYTES,
  type PersistentWatch,
  type WatchEvent,
  type WatcherEvent,
  operations as wire,
} from '../../protocols/zookeeper/index.ts'
import { type Call, RequestCall } from '../call.ts'
import { callErrors } from '../call-errors.ts'
import { CallQueue } from '../call-queue.ts'
import type { Chroot } from '../chroot.ts'
import type { Credential } from '../credentials.ts'
import { Listeners } from '../listeners.ts'
import { type OwnCallOptions, type ResolvedClientOptions, resolveCallTimeout } from '../options.ts'
import { encodeRequest, type Request } from '../request.ts'
import type { CoordinationUrl } from '../url.ts'
import { Watches } from '../watch/watches.ts'
import { Authentication } from './authentication.ts'
import { ATTEMPT_TIMEOUT_MS_MAX, Connector } from './connector.ts'
import { connectFrame, type LinkOutput, ServerLink } from './server-link.ts'
import {
  type ClientState,
  type SessionIdentity,
  SessionMachine,
  type SessionOutput,
} from './session-machine.ts'

/** Limit on the attempts of one read, because a read with an oversized reply breaks every connection. */
const READ_ATTEMPTS_MAX = 5

/**
 * Runs a session over one connection at a time. Drives `SessionMachine` with real timers and sockets, and matches
 * replies to calls.
 */
export class ClientSession {
  readonly watches: Watches
  readonly log: ConnectionLog
  readonly #url: CoordinationUrl
  readonly #chroot: Chroot
  readonly #options: ResolvedClientOptions
  readonly #machine: SessionMachine
  readonly #calls: CallQueue
  readonly #connector: Connector
  readonly #clock: Clock = nodeClock
  readonly #timers: Timers = nodeTimers
  readonly #alarm: Alarm
  readonly #output: SessionOutput
  readonly #linkOutput: LinkOutput
  readonly #scratch = new ByteWriter(512)
  readonly #listeners = new Listeners<ClientState>()
  readonly #authentication: Authentication
  /** Notified when a server rejects the credentials before the first session is connected. */
  readonly #refusals = new Listeners<Error>()
  readonly #closed: Promise<void>
  #resolveClosed: () => void = () => {}
  #link: ServerLink | undefined
  /** Monotonic time of the last packet from a server, in ms. */
  receivedAtMs = 0
  /** Connections that may still answer a request to resume the session. */
  readonly #abandoned: ServerLink[] = []
  /** Paths whose watches may have to be removed from the server. */
  readonly #releasedPaths = new Set<string>()
  #isRemovingWatches = false
  #connections = 0
  #nextXid = 1
  #lastZxid = 0n
  #closeAsked = false
  #states: ClientState[] = []
  #lastFailure: unknown

  constructor(url: CoordinationUrl, chroot: Chroot, options: ResolvedClientOptions, log: ConnectionLog) {
    this.log = log
    this.#url = url
    this.#chroot = chroot
    this.#options = options
    this.watches = new Watches(chroot)
    this.#calls = new CallQueue(options.maxCalls)
    this.#connector = new Connector(url, options)
    this.#authentication = new Authentication([...url.credentials, ...options.credentials])
    this.#alarm = new Alarm(this.#clock, this.#timers, () => this.#tick())
    this.#machine = new SessionMachine({
      attemptTimeoutMs: Math.min(ATTEMPT_TIMEOUT_MS_MAX, options.sessionTimeoutMs / 2),
      closeTimeoutMs: CLOSE_SILENCE_MS,
      retryDelayMs: (failures) => this.#connector.delayMs(failures),
    })
    this.#closed = new Promise((resolve) => {
      this.#resolveClosed = resolve
    })
    this.#output = this.#makeOutput()
    this.#linkOutput = this.#makeLinkOutput()
  }

  get state(): ClientState {
    return this.#machine.state
  }

  get identity(): SessionIdentity | undefined {
    return this.#machine.session
  }

  get count(): number {
    return this.#machine.count
  }

  /** Number of connections established so far. */
  get connections(): number {
    return this.#connections
  }

  /** Opens the first connection in a later tick, so that the caller can subscribe first. */
  start(): void {
    this.#arm(this.#clock.monotonicMs())
    setImmediate(() => this.#step((nowMs, out) => this.#machine.start(nowMs, out)))
  }

  onState(listener: (state: ClientState) => void): () => void {
    return this.#listeners.add(listener)
  }

  close(): Promise<void> {
    this.#closeAsked = true
    this.#step((nowMs, out) => this.#machine.close(nowMs, out, this.#silentMs(nowMs)))
    return this.#closed
  }

  /** Resolves once a session is connected. */
  ready(options: CallOptions = {}): Promise<void> {
    return this.#wait('ready', options, (resolve, reject) => {
      const checkState = (): void => {
        if (this.state === 'connected') resolve()
        else if (this.state === 'closed') reject(callErrors.closed('ready'))
      }
      const stops = [this.onState(checkState), this.#refusals.add(reject)]
      checkState()
      return () => {
        for (const stop of stops) stop()
      }
    })
  }

  /** Resolves once a server has accepted the credentials; from then on every connection has them. */
  addAuth(credential: Credential, options: CallOptions = {}): Promise<void> {
    return this.#wait('addAuth', options, (resolve, reject) => {
      if (this.#closeAsked) throw callErrors.closed('addAuth')
      let isAccepted = false
      const link = this.#machine.joined ? this.#link : undefined
      const forget = this.#authentication.add(credential, link, (error) => {
        isAccepted = error === undefined
        if (isAccepted) resolve()
        else reject(error)
      })
      const stop = this.onState((state) => {
        if (state === 'closed') reject(callErrors.closed('addAuth'))
      })
      return () => {
        stop()
        if (!isAccepted) forget()
      }
    })
  }

  #wait(
    what: string,
    { timeoutMs: askedMs, signal }: CallOptions,
    begin: (resolve: () => void, reject: (error: unknown) => void) => () => void,
  ): Promise<void> {
    const timeoutMs = resolveCallTimeout(askedMs, this.#options.callTimeoutMs)
    const timedOut = (): Error => this.#unreachable(what, timeoutMs)
    return boundedWait<void>(this.#timers, { timeoutMs, signal, timedOut }, begin)
  }

  /** The link, if requests can be sent now. */
  get #connectedLink(): ServerLink | undefined {
    return this.#machine.connected ? this.#link : undefined
  }

  /** Sends a request, or queues it until there is a connection. Rejects as documented on `CoordinationClient`. */
  call<Fields, Result>(request: Request<Fields, Result>, options: OwnCallOptions = {}): Promise<Result> {
    return new Promise((resolve, reject) => {
      options.signal?.throwIfAborted()
      const { what } = request
      if (this.#closeAsked) throw callErrors.closed(what)
      const timeoutMs = resolveCallTimeout(options.timeoutMs, this.#options.callTimeoutMs)
      if (!options.isRenewal) this.#calls.checkCapacity(what)
      const xid = this.#takeXid()
      const link = this.#connectedLink
      const bytes = encodeRequest(link?.writer ?? this.#scratch, request, xid)
      const start = {
        xid,
        bytes,
        timeoutMs,
        deadlineMs: this.#clock.monotonicMs() + timeoutMs,
        signal: options.signal,
        aborted: () => this.#calls.dropSettledWaiting(),
      }
      const call = new RequestCall(request, start, resolve, reject)
      if (link) this.#sent(call)
      else {
        call.frame = this.#scratch.copyAndReset()
        this.#calls.addWaiting(call)
      }
      this.#alarm.setBy(call.deadlineMs)
    })
  }

  #sent(call: Call): void {
    call.attempts++
    call.sentMs = this.#clock.monotonicMs()
    this.#machine.sent(call.sentMs)
    this.#calls.addSent(call)
  }

  #takeXid(): number {
    const xid = this.#nextXid
    this.#nextXid = xid === 0x7fff_ffff ? 1 : xid + 1
    return xid
  }

  // Outputs of the session machine.

  #makeOutput(): SessionOutput {
    return {
      dial: (isNew) => this.#dial(isNew),
      // The request for a new session was sent as the greeting.
      handshake: (session) => session && this.#link!.handshake(this.#connectRequest(session)),
      authenticate: () => {
        this.#authentication.begin(this.#link!)
        this.#authenticated()
      },
      ping: () => this.#control((link, nowMs) => link.ping(nowMs)),
      closeSession: () => this.#control((link) => link.closeSession(this.#takeXid())),
      disconnect: (reason) => this.#disconnect(reason),
      abandon: (sentMs) => this.#abandon(sentMs),
      established: (fresh) => this.#established(fresh),
      state: (state) => this.#enter(state),
    }
  }

  /** Runs one input of the machine, sets the next timer, and then notifies the state listeners. */
  #step(input: (nowMs: number, out: SessionOutput) => void): void {
    const nowMs = this.#clock.monotonicMs()
    input(nowMs, this.#output)
    const states = this.#states
    this.#states = []
    this.#arm(nowMs)
    for (const state of states) {
      if (state === 'connected') this.log.connected()
      else if (state !== 'closed') this.log.lost(this.#lastFailure)
      this.#listeners.notify(state)
    }
  }

  /** A new session may be requested from several servers. A session that is not selected stays empty, and expires. */
  #dial(isNew: boolean): void {
    this.#connector.dial(isNew ? connectFrame(this.#connectRequest(undefined)) : undefined, {
      opened: (connection, startedMs) => this.#opened(connection, isNew ? startedMs : undefined),
      attemptFailed: (error) => {
        this.#lastFailure = error
        this.log.failed(error)
      },
      failed: () => this.#step((nowMs, out) => this.#machine.disconnected(nowMs, out)),
    })
  }

  #opened(connection: Connection, greetedMs: number | undefined): void {
    const link = new ServerLink(connection, this.#linkOutput)
    this.#link = link
    this.#step((nowMs, out) => this.#machine.opened(greetedMs ?? nowMs, out))
    link.start()
  }

  #connectRequest(session: SessionIdentity | undefined): ConnectRequest {
    return {
      protocolVersion: 0,
      // A lost session is presented only to close it, and a new session need not see what an earlier one saw.
      lastZxidSeen: this.#machine.session === undefined ? 0n : this.#lastZxid,
      timeoutMs: this.#options.sessionTimeoutMs,
      sessionId: session?.id ?? 0n,
      password: session?.password ?? new Uint8Array(PASSWORD_BYTES),
      readOnly: false,
    }
  }

  #authenticated(): void {
    if (!this.#authentication.isAwaited) this.#step((nowMs, out) => this.#machine.authenticated(nowMs, out))
  }

  /** After a refusal the server closes the connection. The client does not wait for that. */
  #credentialsAnswered(error: number): void {
    const { refusal, isWanted } = this.#authentication.answered(error)
    if (refusal === undefined) {
      this.#authenticated()
      return
    }
    if (isWanted) {
      this.#machine.credentialsRefused()
      this.log.failed(refusal)
    }
    // A suspended session may still be resumed on a member that accepts the credentials.
    if (isWanted && this.state !== 'suspended') {
      for (const call of this.#calls.takeWaiting()) call.fail(refusal)
      this.#refusals.notify(refusal)
    }
    this.#linkEnded(this.#link!.drop(refusal.message))
    this.#step((nowMs, out) => this.#machine.disconnected(nowMs, out))
  }

  #control(send: (link: ServerLink, nowMs: number) => void): void {
    const nowMs = this.#clock.monotonicMs()
    send(this.#link!, nowMs)
    this.#machine.sent(nowMs)
  }

  /** Sends the chroot's creation and the watches first, so that they precede every queued call. */
  #established(fresh: boolean): void {
    this.#connections++
    if (fresh) this.#createChroot()
    this.#setWatches()
    for (const call of this.#calls.takeWaiting()) {
      this.#link!.writer.bytes(call.frame!)
      call.frame = undefined
      this.#sent(call)
    }
  }

  /**
   * Registers a one-shot watch. The request set it on the server unless a persistent watch covered it (`wasCovered`).
   */
  watchOnce(watch: ClientWatch, nodeExists: boolean, wasCovered: boolean): void {
    this.watches.addOneShot(watch, nodeExists)
    if (this.watches.covers(watch) !== wasCovered) this.#setWatches(watch.path)
  }

  /** Registers a persistent watch, which lasts until it is ended or `signal` aborts. */
  watch(watch: PersistentWatch, signal: AbortSignal | undefined): void {
    const removeListener = onAbort(signal, (reason) => {
      this.unwatch(watch)
      watch.ended(reason)
    })
    this.watches.addPersistent(watch, removeListener)
    if (this.watches.replaces(watch)) this.#setWatches(watch.path)
  }

  /** Registers all watches, or those of one path, with the server again. */
  #setWatches(path?: string): void {
    if (!this.#machine.connected) return
    for (const batch of this.watches.batches(path)) {
      const seen = this.#lastZxid
      this.#control((link) => link.setWatches(seen, batch))
    }
  }

  /** Ends a persistent watch. */
  unwatch(watch: PersistentWatch): void {
    if (this.watches.delete(watch)) void this.#removeFromServer(watch.path)
  }

  /** Removes the server's watches on those of the paths that no longer have a listener, in the background. */
  releaseWatches(paths: readonly string[]): void {
    for (const path of paths) this.#releasedPaths.add(path)
    if (!this.#isRemovingWatches) void this.#removeReleased()
  }

  /** Sends one request at a time, because thousands at once would use up `maxCalls`, and other calls would fail. */
  async #removeReleased(): Promise<void> {
    this.#isRemovingWatches = true
    for (const path of this.#releasedPaths) {
      this.#releasedPaths.delete(path)
      if (!this.watches.has(path)) await this.#removeFromServer(path)
    }
    this.#isRemovingWatches = false
  }

  /**
   * The server can only remove all of this connection's watches on a path, so the remaining ones are registered again.
   * They include those of reads that were in flight. Never rejects.
   */
  async #removeFromServer(path: string): Promise<void> {
    if (!this.#machine.connected) return
    const request = {
      what: `unwatch ${path}`,
      operation: wire.removeWatches,
      fields: { path, type: ANY_WATCH },
      result: () => this.#setWatches(path),
    }
    // A failure is harmless. Either the connection closed, which removes its watches, or the request was not sent, and
    // the extra events find no listener.
    await this.call(request, { timeoutMs: TIMER_MS_MAX }).catch(() => {})
  }

  /** Sent before all other requests. If it fails, the calls that need the chroot report the error. */
  #createChroot(): void {
    const { levels, acl } = this.#chroot
    for (const path of levels) {
      const fields = { path, data: new Uint8Array(0), acl, flags: 0 }
      this.call({
        what: `create ${path}`,
        operation: wire.create,
        fields,
        result: () => {},
      }).catch((error: unknown) => {
        this.#lastFailure = error
      })
    }
  }

  #enter(state: ClientState): void {
    this.#states.push(state)
    for (const link of this.#abandoned.splice(0)) link.drop(`the session is ${state}`)
    if (state === 'lost')
      for (const call of this.#calls.takeWaiting()) call.fail(callErrors.sessionLost(call, this.#lastFailure))
    if (state !== 'closed') return
    for (const call of this.#calls.takeWaiting()) call.fail(callErrors.closed(call.what))
    this.watches.end()
    this.#resolveClosed()
  }

  #disconnect(reason: string): void {
    if (this.#connector.cancel()) {
      this.#lastFailure = coordinationError('COORDINATION_CONNECTION_LOSS', reason)
      if (!this.#closeAsked) this.log.failed(this.#lastFailure)
    }
    if (this.#link) this.#linkEnded(this.#link.drop(reason))
  }

  #abandon(sentMs: number): void {
    const link = this.#link!
    const resumed = (id: bigint): void => this.#step((nowMs) => this.#machine.resumedLate(id, sentMs, nowMs))
    this.#abandoned.push(link)
    this.#linkEnded(link.abandon('the server did not answer in time', resumed))
  }

  #linkEnded(reason: unknown): void {
    this.#lastFailure = reason
    if (!this.#closeAsked) this.log.failed(reason)
    this.#link = undefined
    for (const call of this.#calls.takeSent()) this.#interrupted(call, reason)
  }

  /** A read is retried on the next connection. A write fails with an unknown outcome. */
  #interrupted(call: Call, reason: unknown): void {
    if (call.settled) return
    if (call.readOnly && call.attempts < READ_ATTEMPTS_MAX) {
      call.encodeAgain(this.#scratch)
      this.#calls.addWaiting(call)
    } else call.fail(callErrors.connectionLost(call, reason))
  }

  // Inputs from the connection.

  #makeLinkOutput(): LinkOutput {
    return {
      received: () => {
        this.receivedAtMs = this.#clock.monotonicMs()
        this.#machine.received(this.receivedAtMs)
      },
      accepted: (session) => this.#step((_nowMs, out) => this.#machine.accepted(session, out)),
      refused: () => this.#step((nowMs, out) => this.#machine.refused(nowMs, out)),
      applied: (zxid) => {
        if (zxid > this.#lastZxid) this.#lastZxid = zxid
      },
      acknowledged: (sentMs) => this.#machine.acknowledged(sentMs),
      event: (event) => this.#event(event),
      watchesSet: (batch, seen, zxid) => {
        this.watches.set(batch, seen, zxid)
        if (!this.#link?.isSettingWatches) this.#lastZxid = zxid
      },
      credentialsAnswered: (error) => this.#credentialsAnswered(error),
      sessionClosed: () => this.#step((nowMs, out) => this.#machine.sessionClosed(nowMs, out)),
      reply: (xid, error, reader) => this.#reply(xid, error, reader),
      closed: (reason) => {
        this.#linkEnded(reason)
        this.#step((nowMs, out) => this.#machine.disconnected(nowMs, out))
      },
    }
  }

  #reply(xid: number, error: number, reader: ByteReader): void {
    const call = this.#calls.nextSent
    // The call stays queued, and fails with the connection like the others.
    if (call === undefined || call.xid !== xid)
      throw coordinationError(
        'COORDINATION_PROTOCOL_VIOLATION',
        `the server answered request ${xid}, but ${call === undefined ? 'none is pending' : `${call.xid} (${call.what}) is next`}`,
      )
    this.#calls.shiftSent()
    this.#machine.acknowledged(call.sentMs)
    call.replied(error, reader)
  }

  #event({ type, path }: WatcherEvent): void {
    const name = EVENT_NAMES.get(type)
    if (name !== undefined) this.watches.fire(name, path)
  }

  // Timers.

  #arm(nowMs: number): void {
    const wakeAtMs = this.#machine.wakeAtMs(nowMs) ?? Number.POSITIVE_INFINITY
    this.#alarm.setAt(Math.min(wakeAtMs, this.#calls.nextDeadlineMs() ?? Number.POSITIVE_INFINITY))
  }

  #tick(): void {
    const nowMs = this.#clock.monotonicMs()
    for (const call of this.#calls.expired(nowMs)) call.fail(this.#timeoutError(call))
    this.#calls.dropSettledWaiting()
    this.#step((now, out) => this.#machine.tick(now, this.#oldestUnansweredMs(), out))
  }

  /** The time for which a request has waited without any packet from the server. */
  #silentMs(nowMs: number): number {
    return nowMs - Math.max(this.#oldestUnansweredMs() ?? nowMs, this.receivedAtMs)
  }

  #oldestUnansweredMs(): number | undefined {
    const call = this.#calls.oldestSentMs
    const pinged = this.#link?.oldestPingMs
    if (call === undefined || pinged === undefined) return call ?? pinged
    return Math.min(call, pinged)
  }

  #timeoutError(call: Call): Error {
    return call.frame === undefined ? callErrors.noReply(call) : this.#unreachable(call.what, call.timeoutMs)
  }

  #unreachable(what: string, timeoutMs: number): Error {
    return callErrors.unreachable(what, timeoutMs, this.#url.hosts, this.#lastFailure)
  }
}

const EVENT_NAMES: ReadonlyMap<number, WatchEvent['type']> = new Map([
  [EVENT_TYPE.CREATED, 'created'],
  [EVENT_TYPE.DELETED, 'deleted'],
  [EVENT_TYPE.DATA_CHANGED, 'data-changed'],
  [EVENT_TYPE.CHILDREN_CHANGED, 'children-changed'],
])
