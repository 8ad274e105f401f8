import { assert, type FenbuError } from '../../../../platform/base/index.ts'
import { ByteReader } from '../../../../platform/bytes/index.ts'
import {
  coordinationError,
  ERROR_CODE,
  syncReply,
  ZXID_ZERO,
  type Zxid,
} from '../../../../protocols/zookeeper/index.ts'
import type { Identities, Session } from '../../../../protocols/zookeeper/internal.ts'
import { operationByCode } from '../../../../protocols/zookeeper/internal.ts'
import * as operations from '../../../../protocols/zookeeper/operations/index.ts'
import { Authentication, identifyBytes } from './authentication.ts'
import type { ClientLink } from './client-link.ts'
import { ConnectionWatches } from './connection-watches.ts'
import type { Coordinator } from './coordinator.ts'
import { Handshake } from './handshake.ts'
import { CONNECTION_MAX } from './outstanding.ts'
import { type PendingReply, type PendingRequest, PendingRequests } from './pending-requests.ts'
import type { Proposing } from './proposer.ts'
import { setsQuota } from './quota-requests.ts'
import { Replies } from './replies.ts'
import type { Refusal } from './server-statistics.ts'
import type { SessionOwner } from './session-owner.ts'

const NOTHING = new Uint8Array(0)
/** The writes that are still accepted when the tree is full, because they cannot grow it. */
const SHRINKING: ReadonlySet<number> = new Set([operations.deleteNode.code, operations.check.code])
const TREE_FULL: PendingReply = { zxid: undefined, error: ERROR_CODE.QUOTA_EXCEEDED, body: NOTHING }
const NO_QUOTAS: PendingReply = { zxid: undefined, error: ERROR_CODE.UNIMPLEMENTED, body: NOTHING }
const SASL_CODE = 102
/** The body of a SASL reply with a null token. */
const NO_SASL_TOKEN = new Uint8Array(4).fill(0xff)
const FRAME_LENGTH_BYTES = 4
const HEADER_BYTES = 8
/** Memory of a pending request in addition to its bytes. */
const PENDING_OVERHEAD_BYTES = 128
/** Unsent bytes above which the connection is flushed before the next reply, to detect backpressure. */
const FLUSH_BYTES = 64 * 1024
/** Time slice for answering queued requests before yielding to other connections. */
const ANSWERING_MS_MAX = 10
/**
 * A read must not reflect a later write of its own connection. So reads that precede a proposed write are answered
 * regardless of the time slice and of backpressure, and a write behind more than this many reads is not proposed yet.
 */
const READS_AHEAD_MAX = 32
/** The zxid in the reply to an unknown operation. */
const ZXID_NONE: Zxid = { epoch: -1, counter: -1 }

/**
 * The server side of one client connection. After the `Handshake` it answers requests strictly in order. A read is
 * answered at once unless an earlier request of this connection is pending.
 *
 * A write takes this path:
 *
 * 1. `#request` reads its header, and `#write` adds it to the proposer's batch under the connection's next command number.
 * 2. It waits in `#pending`, and so do the requests that follow it.
 * 3. When its log entry is applied, the coordinator calls `replied` with that number.
 * 4. `#answerWaiting` then answers the requests behind it, up to the next one that waits for the log.
 */
export class ClientConnection implements Proposing, SessionOwner {
  readonly #connection: ClientLink
  readonly #coordinator: Coordinator
  readonly #replies: Replies
  readonly #handshake: Handshake
  readonly #authentication: Authentication
  readonly #pending = new PendingRequests()
  readonly #reader = new ByteReader(NOTHING)
  /** Set once the connection has a session. */
  #watches: ConnectionWatches | undefined
  /** `joining`: the session was proposed. `ending`: no request is accepted, but pending ones are still answered. */
  #state: 'new' | 'joining' | 'open' | 'ending' | 'closed' = 'new'
  #session: Session | undefined
  /** The session's generation when it was attached. Resuming the session on another connection raises it. */
  #generation = 0
  /** The number of the last write or close that this connection has proposed. */
  #lastNumber = 0
  /** True once the current identities have been proposed to the log. */
  #isIdentified = false
  #paused = false
  #isHeldBack = false
  /** True while a password is being hashed. The next request is not read, because it may need that identity. */
  #isVerifying = false
  /** True if the watches may have missed events, so no further reply may be sent. */
  #isDismissed = false
  /** Number of unanswered syncs. */
  #syncs = 0
  /** Number of unanswered reads. */
  #reads = 0
  /** Number of those reads that precede a proposed write. They must be answered before that write is applied. */
  #urgentReads = 0
  /** A write that is held back until the earlier requests, which must not reflect it, are answered. */
  #heldChange: (() => void) | undefined
  /** True while the connection has yielded to others. */
  #isAnsweringLater = false
  /** True once its own close was applied. The connection ends with the session, so no reply can be deferred. */
  #isCloseApplied = false

  constructor(connection: ClientLink, coordinator: Coordinator) {
    this.#connection = connection
    this.#coordinator = coordinator
    this.#replies = new Replies(connection, coordinator.statistics)
    coordinator.connectionOpened()
    this.#handshake = new Handshake(this, connection, coordinator, this.#replies)
    this.#authentication = new Authentication(connection.remoteHost, coordinator)
  }

  get session(): Session | undefined {
    return this.#session
  }

  get generation(): number {
    return this.#generation
  }

  get identities(): Identities {
    return this.#authentication.identities
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  describe(): string {
    const { remoteAddress, statistics } = this.#connection
    return ` /${remoteAddress}[1](queued=${this.#pending.count},recved=${statistics.framesReceived})\n`
  }

  // Input.

  frame(bytes: Uint8Array, start: number, end: number): void {
    this.#coordinator.statistics.received++
    assert(this.#state !== 'joining', 'a connection is not read while its session is proposed')

    if (this.#state === 'new') this.#hello(bytes, start, end)
    else if (this.#state === 'open') {
      // After the serving lease, the cluster may have moved on without this server. Only a read-only client accepts that.
      const isInLease = this.#connection.statistics.lastReceivedMs <= this.#coordinator.servesUntilMs
      if (this.#handshake.isReadOnly || isInLease) this.#request(bytes, start, end)
      else this.#end()
    }
  }

  batchEnd(): void {
    if (this.#session && this.#state === 'open' && !this.#handshake.isReadOnly)
      this.#coordinator.touch(this.#session)
  }

  drain(): void {
    this.#endWhenAnswered()
  }

  closed({ code, message }: FenbuError): void {
    this.#state = 'closed'
    // The transport reports its own reasons with other codes.
    if (code.startsWith('COORDINATION_'))
      this.#coordinator.connectionRefused(this.#connection.remoteAddress, message)
    const { ended } = this.#coordinator.statistics
    ended.set(code, (ended.get(code) ?? 0) + 1)
    const { count, bytes } = this.#pending
    this.#pending.clear()
    this.#coordinator.connectionClosed(this)
    this.#coordinator.outstanding.remove(count, bytes)
  }

  /** Resumes answering when the backpressure has ended. */
  writable(): void {
    this.#answerWaiting()
  }

  holdBack(isHeld: boolean): void {
    this.#isHeldBack = isHeld
    if (isHeld) this.#pause()
    else this.resumeReading()
  }

  resumeReading(): void {
    if (!this.#paused || this.#isHeldBack || this.#isVerifying || this.#heldChange !== undefined) return
    this.#paused = false
    this.#connection.resume()
  }

  get nextNumber(): number {
    return this.#lastNumber + 1
  }

  awaits(number: number): boolean {
    const waiting = this.#pending.find(number)
    return waiting !== undefined && waiting.reply === undefined
  }

  /** Fails the writes from number `from` on, which had no effect. Their numbers are reused. */
  proposalRefused(from: number): void {
    if (this.#state === 'closed') return
    this.#lastNumber = from - 1
    this.#isIdentified = false
    this.#pending.refuse(from, { zxid: undefined, error: ERROR_CODE.SYSTEM_ERROR, body: NOTHING })
    this.#answerWaiting()
  }

  proposalFailed(reason: string): void {
    this.#connection.destroy(
      coordinationError('COORDINATION_SYSTEM_ERROR', `the log did not accept a request: ${reason}`),
    )
  }

  // The session.

  get isJoining(): boolean {
    return this.#state === 'joining'
  }

  #hello(bytes: Uint8Array, start: number, end: number): void {
    this.#state = 'joining'
    if (this.#authentication.isAdmitted) this.#connection.authenticated?.()
    this.#handshake.begin(bytes, start, end)
    if (this.isJoining) this.#pause()
  }

  /** Attaches the session to this connection and completes the handshake. */
  attach(session: Session): void {
    if (this.#state !== 'joining') return
    this.#session = session
    this.#watches = new ConnectionWatches(session, this, this.#coordinator, this.#replies)
    this.#generation = session.generation
    this.#state = 'open'
    if (!this.#authentication.isAdmitted) this.#coordinator.unproved.add(session)
    this.#handshake.grant(session)
    this.resumeReading()
  }

  denySession(): void {
    if (this.isJoining) this.#handshake.deny()
  }

  // Requests.

  /** Dispatches one request. Its body is copied if it is needed after this call, because `bytes` is the receive buffer. */
  #request(bytes: Uint8Array, start: number, end: number): void {
    this.#coordinator.events.deliverTo(this)
    const reader = this.#reader
    reader.reset(bytes, start + FRAME_LENGTH_BYTES, end)
    const xid = reader.int32()
    const code = reader.int32()
    const kind = operationByCode(code)?.kind ?? 'unknown'
    const bodyAt = start + FRAME_LENGTH_BYTES + HEADER_BYTES

    if (kind === 'auth') this.#authenticate(xid, reader)
    else if (code === SASL_CODE) this.#declineSasl(xid)
    else if (!this.#authentication.isAdmitted && kind !== 'close')
      this.#refuse(xid, ZXID_ZERO, ERROR_CODE.SASL_REQUIRED, 'unauthenticated')
    else if (this.#handshake.isReadOnly && isAwaited(kind)) this.#refuseToChange(xid, kind)
    else if ((kind === 'write' || kind === 'close') && !this.#mayChange)
      this.#changeLater(xid, code, kind, copyOf(bytes, bodyAt, end))
    else if (kind === 'write') this.#write(xid, code, bytes.subarray(bodyAt, end))
    else if (kind === 'close') this.#close(xid, code)
    else if (kind === 'sync') this.#sync(xid, code, copyOf(bytes, bodyAt, end))
    else if (this.#pending.count > 0) this.#wait(xid, code, kind, 0, copyOf(bytes, bodyAt, end))
    else this.#answerNow(xid, code, kind, reader)
  }

  /** Answered ahead of pending requests, as in ZooKeeper, because the identity must apply to the next request. */
  #authenticate(xid: number, request: ByteReader): void {
    const { scheme, credentials } = operations.auth.request.read(request)
    const wasAdmitted = this.#authentication.isAdmitted
    const result = this.#authentication.prove(scheme, credentials, this.#connection.remoteAddress)
    if (typeof result === 'boolean') {
      this.#authenticated(xid, result, wasAdmitted)
      return
    }
    this.#isVerifying = true
    this.#pause()
    void result.then((isAccepted) => {
      this.#isVerifying = false
      if (this.#state !== 'open') return
      this.#authenticated(xid, isAccepted, wasAdmitted)
      if (isAccepted) this.#settle()
    })
  }

  #authenticated(xid: number, isAccepted: boolean, wasAdmitted: boolean): void {
    if (!isAccepted) {
      this.#refuse(xid, ZXID_ZERO, ERROR_CODE.AUTH_FAILED, 'credentials')
      return
    }
    this.#connection.authenticated?.()
    this.#isIdentified = false
    this.#replies.reply(xid, ZXID_ZERO, ERROR_CODE.OK)
    if (!wasAdmitted) this.#proveSession(this.#session!)
  }

  /** Other members may have seen an earlier handshake of a resumed session without its password, and learn of this one from the log. */
  #proveSession(session: Session): void {
    const { unproved, proposer } = this.#coordinator
    unproved.proved(session)
    if (this.#generation === 1 || this.#handshake.isReadOnly) return
    proposer
      .batch(undefined, identifyBytes(this.identities))
      .identify(session, this.#generation, this.identities)
  }

  /**
   * Replies as a ZooKeeper without SASL does. The Java client reads a token whatever the header says, and reports
   * `AuthFailed` for a null one.
   */
  #declineSasl(xid: number): void {
    this.#coordinator.statistics.refuse('sasl')
    this.#coordinator.loginRefused(this.#connection.remoteAddress, 'SASL is not supported')
    this.#replies.reply(xid, ZXID_ZERO, ERROR_CODE.OK, NO_SASL_TOKEN)
    if (!this.#authentication.isAdmitted) this.#end()
  }

  /** Proposes a write. Only the server's own limits are checked here; the write is validated when its entry is applied. */
  #write(xid: number, code: number, request: Uint8Array): void {
    const { proposer } = this.#coordinator
    const bytes = request.length + (this.#isIdentified ? 0 : identifyBytes(this.identities))

    if (!proposer.takes(bytes)) {
      this.#tooLarge(request.length)
      return
    }
    if (this.#coordinator.isTreeFull && !SHRINKING.has(code)) {
      this.#rejectWrite(xid, code, TREE_FULL)
      return
    }
    if (setsQuota(code, request)) {
      this.#coordinator.statistics.refuse('quota')
      this.#rejectWrite(xid, code, NO_QUOTAS)
      return
    }

    // Every replica checks the ACLs, so new identities enter the log ahead of the write. Asking for the batch proposes a full
    // one first, which may close this connection or reset its numbers.
    const batch = proposer.batch(this, bytes)
    if (this.isClosed) return
    if (!this.#isIdentified) batch.identify(this.#session!, this.#generation, this.identities)
    this.#isIdentified = true

    const number = ++this.#lastNumber
    batch.operation(this.#session!, this.#generation, number, code, request)
    this.#wait(xid, code, 'write', number, NOTHING, request.length)
    this.#expediteReads()
  }

  /** Rejects a write without proposing it. The reply still waits for those of the earlier requests. */
  #rejectWrite(xid: number, code: number, reply: PendingReply): void {
    this.#wait(xid, code, 'write', 0, NOTHING).reply = reply
    this.#answerWaiting()
  }

  /** Rejects a write on a read-only connection. A session that is closed here lives on until it expires. */
  #refuseToChange(xid: number, kind: PendingRequest['kind']): void {
    const { zxid } = this.#coordinator.machine
    this.#replies.reply(xid, zxid, kind === 'close' ? ERROR_CODE.OK : ERROR_CODE.NOT_READ_ONLY)
    if (kind === 'close') this.#end()
  }

  #tooLarge(bytes: number): void {
    const what = `${this.#connection.remoteAddress} sent a write of ${bytes} bytes, which exceeds the size of a log entry`
    this.#connection.destroy(coordinationError('COORDINATION_PACKET_TOO_LARGE', what))
  }

  #close(xid: number, code: number): void {
    const waiting = this.#wait(xid, code, 'close', 0, NOTHING)
    this.#state = 'ending'
    this.#expediteReads()
    this.#coordinator.closeQueue.enqueue(this.#session!, () => {
      if (this.isClosed) return
      const batch = this.#coordinator.proposer.batch(this)
      if (this.isClosed) return
      waiting.number = ++this.#lastNumber
      batch.close(this.#session!, this.#generation, waiting.number)
    })
  }

  #sync(xid: number, code: number, request: Uint8Array): void {
    const waiting = this.#wait(xid, code, 'sync', 0, request)
    this.#syncs++
    this.#coordinator.proposer.barrier((failure) => {
      this.#syncs--
      if (failure !== undefined) this.proposalFailed(failure)
      else {
        waiting.reply = { zxid: undefined, error: ERROR_CODE.OK, body: syncReply(request) }
        this.#answerWaiting()
        this.#changeNow()
      }
    })
  }

  /** Answers the pending reads as soon as possible, because they must not see the write that was just proposed. */
  #expediteReads(): void {
    this.#urgentReads = this.#reads
    if (this.#reads > 0) this.#answerWaiting()
  }

  /** Holds a write or a close, and reads no further request, until `#changeNow` finds that it may be proposed. */
  #changeLater(xid: number, code: number, kind: 'write' | 'close', request: Uint8Array): void {
    this.#heldChange = () => (kind === 'write' ? this.#write(xid, code, request) : this.#close(xid, code))
    this.#pause()
  }

  /** False if a write that is proposed now could be applied before the earlier reads are answered. */
  get #mayChange(): boolean {
    return this.#syncs === 0 && this.#reads <= READS_AHEAD_MAX
  }

  readonly #changeNow = (): void => {
    if (!this.#mayChange) return
    const change = this.#heldChange
    this.#heldChange = undefined
    if (change === undefined || this.#state !== 'open') return
    change()
    this.#settle()
  }

  /** Appends a request to those that wait for their reply, and stops reading if the connection or the server has too many. */
  #wait(
    xid: number,
    code: number,
    kind: PendingRequest['kind'],
    number: number,
    request: Uint8Array,
    length: number = request.length,
  ): PendingRequest {
    const { outstanding } = this.#coordinator
    const receivedMs = this.#connection.statistics.lastReceivedMs
    const bytes = length + PENDING_OVERHEAD_BYTES
    const waiting: PendingRequest = { xid, code, kind, number, request, receivedMs, bytes, reply: undefined }
    this.#pending.push(waiting)
    if (!isAwaited(kind)) this.#reads++
    outstanding.add(bytes)

    const full = this.#pending.count >= CONNECTION_MAX.count || this.#pending.bytes >= CONNECTION_MAX.bytes
    if (outstanding.stalls(this, this.#pending) || full) this.#pause()
    return waiting
  }

  // Replies.

  /** A write or close was applied, or failed. */
  replied(number: number, zxid: Zxid, error: number, body: Uint8Array): void {
    this.#coordinator.events.deliverTo(this)

    // Usually the write is the oldest pending request, and its reply is sent without a copy.
    const first = this.#pending.first
    if (first?.number === number && this.#mayAnswer()) {
      this.#pending.shift()
      this.#answer(first, zxid, error, body)
      this.#answerWaiting()
      return
    }

    // Otherwise the reply waits for its turn. The body is copied, because the machine reuses its buffer for the next write.
    const waiting = this.#pending.find(number)
    if (waiting === undefined) return
    waiting.reply = { zxid, error, body: new Uint8Array(body) }

    if (waiting.kind === 'close') {
      this.#isCloseApplied = true
      this.#answerWaiting()
    }
  }

  /** Answers pending requests in order, up to the first one that still waits for the log. */
  #answerWaiting(): void {
    this.#coordinator.events.deliverTo(this)
    let sliceEndMs: number | undefined

    for (let next = this.#pending.first; next !== undefined; next = this.#pending.first) {
      const reply = next.reply
      if (reply === undefined && isAwaited(next.kind)) break
      if (!this.#mayAnswer()) break
      this.#pending.shift()

      if (reply !== undefined) {
        this.#answer(next, reply.zxid ?? this.#coordinator.machine.zxid, reply.error, reply.body)
        continue
      }

      // A read is executed only now. Many of them take long, so the connection yields to others after a time slice.
      sliceEndMs ??= this.#coordinator.nowMs() + ANSWERING_MS_MAX
      this.#answerPendingRead(next)
      if (!this.#isAnsweringLater && this.#pending.count > 0 && this.#coordinator.nowMs() >= sliceEndMs) {
        this.#isAnsweringLater = true
        this.#coordinator.soon(this.#answerLater)
      }
    }

    this.#settle()
  }

  readonly #answerLater = (): void => {
    this.#isAnsweringLater = false
    if (!this.isClosed) this.#answerWaiting()
  }

  /** False during backpressure, until `writable`, and while the connection has yielded to others. */
  #mayAnswer(): boolean {
    if (this.#connection.unsentBytes > FLUSH_BYTES) this.#connection.flush()
    if (this.#state === 'closed' || this.#isDismissed) return false
    if (this.#isCloseApplied) return true
    return this.#urgentReads > 0 || !(this.#connection.choked || this.#isAnsweringLater)
  }

  /** Ends a closing connection that has answered everything, or resumes reading once half of its limits are free. */
  #settle(): void {
    const { count, bytes } = this.#pending
    if (count === 0 && this.#state === 'ending') {
      this.#end()
      return
    }
    if (!this.#paused || this.#state !== 'open') return

    const { outstanding } = this.#coordinator
    const hasRoom = count * 2 <= CONNECTION_MAX.count && bytes * 2 <= CONNECTION_MAX.bytes
    if (hasRoom && !outstanding.stalls(this, this.#pending)) this.resumeReading()
  }

  #answerPendingRead(next: PendingRequest): void {
    this.#coordinator.outstanding.remove(1, next.bytes)
    if (this.#urgentReads > 0) this.#urgentReads--
    this.#reads--

    // A write that was held behind too many reads may be proposed now.
    if (this.#reads === READS_AHEAD_MAX && this.#heldChange) this.#coordinator.soon(this.#changeNow)

    this.#reader.reset(next.request)
    this.#answerNow(next.xid, next.code, next.kind, this.#reader)
  }

  #answer(request: PendingRequest, zxid: Zxid, error: number, body: Uint8Array): void {
    const { outstanding, statistics } = this.#coordinator
    outstanding.remove(1, request.bytes)
    statistics.answered(this.#coordinator.nowMs() - request.receivedMs)
    this.#replies.reply(request.xid, zxid, error, body)
    if (request.kind === 'close') this.#end()
  }

  /** Answers a request that does not need the log. `request` is positioned after the header. */
  #answerNow(xid: number, code: number, kind: PendingRequest['kind'], request: ByteReader): void {
    const { machine, statistics } = this.#coordinator
    statistics.answered(0)
    if (kind === 'read') {
      const watched = this.#coordinator.watches.count
      statistics.replied(machine.answer(xid, code, request, this.#watches!, this.#connection.writer))
      if (this.#coordinator.watches.count > watched) this.#countWatches()
    } else if (kind === 'watch') this.#setWatches(xid, code, request)
    else if (kind === 'ping') this.#replies.reply(xid, machine.zxid, ERROR_CODE.OK)
    else this.#refuse(xid, ZXID_NONE, ERROR_CODE.UNIMPLEMENTED, 'unknown_operation')
  }

  /** Sends the events that the client has missed, and then the reply. So the reply cannot be written in place. */
  #setWatches(xid: number, code: number, request: ByteReader): void {
    const { machine, scratch } = this.#coordinator
    scratch.reset()
    const error = machine.read(code, request, this.#watches!, scratch)
    this.#replies.reply(xid, machine.zxid, error)
    this.#countWatches()
  }

  /** Replies with an error and closes the connection. */
  #refuse(xid: number, zxid: Zxid, error: number, why: Refusal): void {
    this.#coordinator.statistics.refuse(why)
    if (why === 'credentials' || why === 'unauthenticated')
      this.#coordinator.loginRefused(
        this.#connection.remoteAddress,
        why === 'credentials' ? 'invalid credentials' : 'no credentials',
      )
    this.#replies.reply(xid, zxid, error)
    this.#end()
  }

  // Events.

  /** Sends an encoded event that all its watchers share. */
  event(frame: Uint8Array): void {
    this.#replies.event(frame)
  }

  #countWatches(): void {
    const { maxWatchBytes } = this.#coordinator.options
    if (this.#watches!.bytes > maxWatchBytes)
      this.exceededWatchLimit(`maxWatchBytes is ${maxWatchBytes} (--max-watch-bytes)`)
    this.#coordinator.boundWatches()
  }

  /** Closes the connection for exceeding the watch limit that `bound` describes. */
  exceededWatchLimit(bound: string): void {
    const what = `${this.#connection.remoteAddress} has watches of ${this.#watches!.bytes} bytes; ${bound}`
    this.#connection.destroy(coordinationError('COORDINATION_TOO_MANY_WATCHES', what))
  }

  // Closing.

  /**
   * Closes the connection because its session ended or moved. Written replies are flushed, and pending requests are
   * dropped.
   */
  dismiss(): void {
    this.#isDismissed = true
    this.#end()
  }

  #endWhenAnswered(): void {
    if (this.#state === 'closed') return
    const open = this.#state === 'open'
    this.#state = 'ending'
    if (!open || this.#pending.count === 0) this.#end()
  }

  #end(): void {
    if (this.#state === 'closed') return
    this.#state = 'ending'
    this.#connection.end()
  }

  #pause(): void {
    if (this.#paused) return
    this.#paused = true
    this.#connection.pause()
  }
}

/** True if the reply to this kind of request depends on the log. */
function isAwaited(kind: PendingRequest['kind']): boolean {
  return kind === 'write' || kind === 'close' || kind === 'sync'
}

function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.subarray(start, end))
}
