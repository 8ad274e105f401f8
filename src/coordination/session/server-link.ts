import { ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import type { Connection, ConnectionHandler } from '../../platform/host/index.ts'
import {
  type ConnectRequest,
  coordinationError,
  RESERVED_XID,
  readConnectResponse,
  type WatcherEvent,
  watcherEvent,
  operations as wire,
  writeConnectRequest,
} from '../../protocols/zookeeper/index.ts'
import type { Credential } from '../credentials.ts'
import type { WatchBatch } from '../watch/watch-batches.ts'
import type { SessionIdentity } from './session-machine.ts'

/** The events of a connection. None is delivered after `drop`. */
export interface LinkOutput {
  /** Called for every packet. */
  received(): void
  accepted(session: SessionIdentity): void
  /** The server does not know the session. */
  refused(): void
  /** Reports the server's last applied zxid, from any packet that arrives while all watches are registered. */
  applied(zxid: bigint): void
  /** Called when the ping sent at `sentMs` is answered. */
  acknowledged(sentMs: number): void
  event(event: WatcherEvent): void
  /** Called when a server at `zxid` has registered the watches, which were sent with the relative zxid `seen`. */
  watchesSet(batch: WatchBatch, seen: bigint, zxid: bigint): void
  /** Reports the response to the oldest unanswered auth packet. */
  credentialsAnswered(error: number): void
  sessionClosed(): void
  /** The body is in the reader if `error` is 0. */
  reply(xid: number, error: number, reader: ByteReader): void
  closed(reason: unknown): void
}

/** One connection to a server, at packet level: the handshake, then requests, replies and events. */
export class ServerLink {
  readonly #connection: Connection
  readonly #out: LinkOutput
  readonly #reader = new ByteReader(new Uint8Array(0))
  #handshaken = false
  #dropped = false
  /** Set by `abandon`. */
  #resumedLate: ((sessionId: bigint) => void) | undefined
  /** Send times of the unanswered pings. */
  readonly #pingsSentMs: number[] = []
  /** The unanswered setWatches requests. */
  readonly #watchesAsked: { readonly batch: WatchBatch; readonly seen: bigint }[] = []
  #closeXid: number | undefined

  constructor(connection: Connection, out: LinkOutput) {
    this.#connection = connection
    this.#out = out
  }

  /** Starts reading. */
  start(): void {
    this.#connection.start(this.#handler())
  }

  /** Writer for request frames. The frames of one tick are sent in one system call. */
  get writer(): ByteWriter {
    return this.#connection.writer
  }

  get isSettingWatches(): boolean {
    return this.#watchesAsked.length > 0
  }

  get oldestPingMs(): number | undefined {
    return this.#pingsSentMs[0]
  }

  handshake(request: ConnectRequest): void {
    this.writer.bytes(connectFrame(request))
  }

  authenticate({ scheme, secret }: Credential): void {
    const credentials = new TextEncoder().encode(secret)
    this.#writePacket(RESERVED_XID.AUTH, wire.auth.code, (writer) =>
      wire.auth.request.write(writer, { type: 0, scheme, credentials }),
    )
  }

  ping(nowMs: number): void {
    this.#pingsSentMs.push(nowMs)
    this.#writePacket(RESERVED_XID.PING, wire.ping.code)
  }

  closeSession(xid: number): void {
    this.#closeXid = xid
    this.#writePacket(xid, wire.closeSession.code)
  }

  /** Uses setWatches2 only for persistent watches, because servers before 3.6 do not support it. */
  setWatches(seen: bigint, batch: WatchBatch): void {
    this.#watchesAsked.push({ batch, seen })
    const { setWatches, setWatches2 } = wire
    const { persistent, recursive } = batch
    const { code, request } = persistent.length + recursive.length > 0 ? setWatches2 : setWatches
    this.#writePacket(RESERVED_XID.SET_WATCHES, code, (writer) =>
      request.write(writer, { relativeZxid: seen, ...batch }),
    )
  }

  /** Destroys the connection without notifying the session. Returns an error that carries the reason. */
  drop(reason: string): Error {
    const error = this.#leave(reason)
    this.#resumedLate = undefined
    this.#connection.destroy()
    return error
  }

  /** Like `drop`, but the connection stays open until the handshake is answered. A granted session goes to `resumed`. */
  abandon(reason: string, resumed: (sessionId: bigint) => void): Error {
    this.#resumedLate = resumed
    return this.#leave(reason)
  }

  #leave(reason: string): Error {
    this.#dropped = true
    return coordinationError('COORDINATION_CONNECTION_LOSS', `${this.#connection.remoteAddress}: ${reason}`)
  }

  #handler(): ConnectionHandler {
    return {
      frame: (bytes, start, end) => {
        this.#reader.reset(bytes, start + 4, end)
        if (!this.#dropped) this.#packet(this.#reader)
        else if (this.#resumedLate) this.#answeredLate(this.#resumedLate)
      },
      closed: (reason) => {
        if (!this.#dropped) this.#out.closed(reason)
      },
    }
  }

  #packet(reader: ByteReader): void {
    this.#out.received()
    if (!this.#handshaken) {
      this.#handshakeAnswered(reader)
      return
    }
    const xid = reader.int32()
    const zxid = reader.int64()
    const error = reader.int32()
    if (xid === RESERVED_XID.NOTIFICATION) {
      // Since ZooKeeper 3.9.1 an event carries its zxid. It does not count as seen: more events of that transaction may
      // follow.
      this.#out.event(watcherEvent.read(reader))
      return
    }
    // The zxid must not advance while watches are unregistered, because the next connection asks what they missed since
    // then.
    if (xid !== RESERVED_XID.SET_WATCHES && xid !== this.#closeXid) this.#out.applied(zxid)
    if (xid === RESERVED_XID.PING) this.#ponged()
    else if (xid === RESERVED_XID.AUTH) this.#out.credentialsAnswered(error)
    else if (xid === RESERVED_XID.SET_WATCHES) this.#watchesSet(zxid)
    else if (xid === this.#closeXid) this.#out.sessionClosed()
    else this.#out.reply(xid, error, reader)
  }

  #handshakeAnswered(reader: ByteReader): void {
    const { sessionId, password, timeoutMs } = readConnectResponse(reader)
    this.#handshaken = true
    this.#connection.established()
    if (timeoutMs <= 0) this.#out.refused()
    else this.#out.accepted({ id: sessionId, password: new Uint8Array(password ?? []), timeoutMs })
  }

  #answeredLate(resumed: (sessionId: bigint) => void): void {
    const { sessionId, timeoutMs } = readConnectResponse(this.#reader)
    this.drop('the handshake was answered too late')
    if (timeoutMs > 0) resumed(sessionId)
  }

  #ponged(): void {
    const sentMs = this.#pingsSentMs.shift()
    if (sentMs !== undefined) this.#out.acknowledged(sentMs)
  }

  #watchesSet(zxid: bigint): void {
    const asked = this.#watchesAsked.shift()
    if (asked) this.#out.watchesSet(asked.batch, asked.seen, zxid)
  }

  #writePacket(xid: number, code: number, body?: (writer: ByteWriter) => void): void {
    writeFrame(this.writer, (writer) => {
      writer.int32(xid)
      writer.int32(code)
      body?.(writer)
    })
  }
}

/** The first frame of a connection. */
export function connectFrame(request: ConnectRequest): Uint8Array {
  const frame = new ByteWriter(64)
  writeFrame(frame, (writer) => writeConnectRequest(writer, request))
  return frame.take()
}

function writeFrame(writer: ByteWriter, body: (writer: ByteWriter) => void): void {
  const at = writer.length
  writer.int32(0)
  body(writer)
  writer.setInt32At(at, writer.length - at - 4)
}
