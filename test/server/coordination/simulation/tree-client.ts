import { ByteReader, type ByteWriter } from '../../../../src/platform/bytes/index.ts'
import { type Connection, dial, type Protocol } from '../../../../src/platform/host/index.ts'
import {
  type ConnectResponse,
  CREATE_FLAGS,
  ERROR_CODE,
  frameBytes,
  type JuteType,
  OPEN_ACL,
  operations as op,
  RESERVED_XID,
  readConnectResponse,
  type Stat,
  watcherEvent,
  writeConnectRequest,
} from '../../../../src/protocols/zookeeper/index.ts'
import type { VirtualCluster } from '../../cluster/simulation/virtual-cluster.ts'
import type { TreeNode } from './tree-node.ts'

const protocol: Protocol = {
  name: 'simulated client',
  frameLength: (bytes, start, end) => frameBytes(bytes, start, end) ?? 0,
}

export type TreeCluster = VirtualCluster<TreeNode>

/** What a client knows of its session, over all its connections. */
export class TreeSession {
  id = 0n
  password: Uint8Array = new Uint8Array(16)
  timeoutMs = 0
  /** The session must not expire before this time. */
  leaseEndsMs = 0
  lastZxid = 0n
}

/** An error reply, or the end of the connection before the reply. */
export class TreeError extends Error {
  /** Undefined if the outcome of the request is unknown. */
  readonly code: number | undefined

  constructor(what: string, code: number | undefined) {
    super(code === undefined ? `${what}: the connection ended` : `${what}: ${code}`)
    this.code = code
  }
}

interface Asked {
  readonly xid: number
  readonly what: string
  readonly sentMs: number
  readonly replied: (error: number, body: ByteReader) => void
  readonly lost: () => void
}

/**
 * One client connection in virtual time. It records in `faults` what no server may do: go back in time, show a change
 * before its event, or expire a session whose client it has just answered.
 */
export class TreeClient {
  readonly session: TreeSession
  readonly events: string[] = []
  isOpen = false
  readonly #cluster: TreeCluster
  readonly #faults: string[]
  #connection: Connection | undefined
  readonly #asked: Asked[] = []
  #xid = 0
  /** What was read of nodes that are watched, and may not change before the event. */
  readonly #watched = new Map<string, bigint>()
  #welcomed: (response: ConnectResponse | undefined) => void = () => undefined
  readonly #pings: number[] = []

  private constructor(cluster: TreeCluster, faults: string[], session: TreeSession) {
    this.#cluster = cluster
    this.#faults = faults
    this.session = session
  }

  /** Undefined if the server refuses the connection or does not know the session, which is then reset. */
  static async join(
    cluster: TreeCluster,
    node: TreeNode,
    faults: string[],
    session: TreeSession = new TreeSession(),
    options: { readonly timeoutMs?: number; readonly readOnly?: boolean } = {},
  ): Promise<TreeClient | undefined> {
    const client = new TreeClient(cluster, faults, session)
    return (await client.#join(node, options.timeoutMs ?? 4_000, options.readOnly ?? false))
      ? client
      : undefined
  }

  create(path: string, flags: number = CREATE_FLAGS.PERSISTENT): Promise<string> {
    const fields = { path, data: new Uint8Array(0), acl: OPEN_ACL, flags }
    return this.#ask(`create ${path}`, op.create, fields, ({ path: made }) => made)
  }

  createContainer(path: string): Promise<unknown> {
    const fields = { path, data: new Uint8Array(0), acl: OPEN_ACL, flags: CREATE_FLAGS.CONTAINER }
    return this.#ask(`create ${path}`, op.createContainer, fields, () => undefined)
  }

  createTtl(path: string, ttlMs: number): Promise<unknown> {
    const fields = { path, data: new Uint8Array(0), acl: OPEN_ACL, flags: CREATE_FLAGS.TTL, ttlMs }
    return this.#ask(`create ${path}`, op.createTtl, fields, () => undefined)
  }

  /** Gives the new version. */
  set(path: string, text: string, version = -1): Promise<number> {
    const fields = { path, data: new TextEncoder().encode(text), version }
    return this.#ask(`set ${path}`, op.setData, fields, (reply) => reply.stat.version)
  }

  /** Reads, and watches. */
  get(path: string): Promise<{ readonly text: string; readonly stat: Stat }> {
    return this.#ask(`get ${path}`, op.getData, { path, watch: true }, ({ data, stat: seen }) => {
      this.#saw(path, seen.mzxid)
      return { text: new TextDecoder().decode(data ?? undefined), stat: seen }
    })
  }

  exists(path: string): Promise<boolean> {
    return this.#ask(`exists ${path}`, op.exists, { path, watch: false }, () => true).catch((error) => {
      if (error.code === ERROR_CODE.NO_NODE) return false
      throw error
    })
  }

  children(path: string): Promise<readonly string[]> {
    return this.#ask(`children ${path}`, op.getChildren, { path, watch: false }, (reply) => reply.children)
  }

  ephemerals(): Promise<readonly string[]> {
    return this.#ask('ephemerals', op.getEphemerals, { prefix: '/' }, (reply) => reply.paths)
  }

  /** Sets watches on the data and the children of a node, as a client does that had them when it saw `relativeZxid`. */
  watchAgain(path: string, relativeZxid: bigint): Promise<unknown> {
    const fields = { relativeZxid, data: [path], exist: [], children: [path] }
    return this.#ask(`watch ${path} again`, op.setWatches, fields, () => undefined)
  }

  sync(): Promise<unknown> {
    return this.#ask('sync', op.sync, { path: '/' }, () => undefined)
  }

  async close(): Promise<void> {
    await this.#ask('close', op.closeSession, undefined, () => undefined)
  }

  ping(): void {
    this.#send(RESERVED_XID.PING, op.ping.code, () => undefined)
    this.#pings.push(this.#nowMs)
  }

  /** Ends the connection; the session may live on. */
  hangUp(): void {
    this.#connection?.destroy()
  }

  get #nowMs(): number {
    return this.#cluster.time.nowMs
  }

  async #join(node: TreeNode, timeoutMs: number, readOnly: boolean): Promise<boolean> {
    const { clock } = this.#cluster.time
    const after = this.#cluster.time.after.bind(this.#cluster.time)
    const world = { clock, unrefTimers: { after }, connect: () => this.#cluster.dial(node) }
    const address = { host: node.member.id, port: 2 }
    this.#connection = await dial(address, protocol, { connectTimeoutMs: 1_000 }, world).catch(
      () => undefined,
    )
    if (!this.#connection) return false
    const askedMs = this.#nowMs
    const welcome = new Promise<ConnectResponse | undefined>((resolve) => {
      this.#welcomed = resolve
    })
    this.#connection.start({
      frame: (bytes, start, end) =>
        this.#frame(new ByteReader(new Uint8Array(bytes.subarray(start + 4, end)))),
      closed: () => this.#closed(),
    })
    const { session } = this
    const { writer } = this.#connection
    frame(writer, () =>
      writeConnectRequest(writer, {
        protocolVersion: 0,
        lastZxidSeen: session.lastZxid,
        timeoutMs,
        sessionId: session.id,
        password: session.password,
        readOnly,
      }),
    )
    const response = await welcome
    if (response === undefined) return false
    if (response.timeoutMs === 0) {
      if (this.#nowMs < session.leaseEndsMs) this.#fault(`session ${session.id} ended too early`)
      Object.assign(session, new TreeSession(), { lastZxid: session.lastZxid })
      return false
    }
    Object.assign(session, {
      id: response.sessionId,
      password: response.password,
      timeoutMs: response.timeoutMs,
    })
    if (!readOnly) session.leaseEndsMs = askedMs + session.timeoutMs
    this.#connection.established(0)
    this.isOpen = true
    return true
  }

  #closed(): void {
    this.isOpen = false
    this.#welcomed(undefined)
    for (const { lost } of this.#asked.splice(0)) lost()
  }

  #ask<Fields, Reply, Result>(
    what: string,
    operation: { readonly code: number; readonly request: JuteType<Fields>; readonly reply: JuteType<Reply> },
    fields: Fields,
    resultOf: (reply: Reply) => Result,
  ): Promise<Result> {
    const answer = new Promise<Result>((resolve, reject) => {
      const lost = (): void => reject(new TreeError(what, undefined))
      if (!this.isOpen) {
        lost()
        return
      }
      const xid = ++this.#xid
      const replied = (error: number, body: ByteReader): void => {
        if (error === ERROR_CODE.OK) resolve(resultOf(operation.reply.read(body)))
        else reject(new TreeError(what, error))
      }
      this.#asked.push({ xid, what, sentMs: this.#nowMs, replied, lost })
      this.#send(xid, operation.code, (writer) => operation.request.write(writer, fields))
    })
    // Prevents an unhandled rejection if the caller does not await it.
    answer.catch(() => undefined)
    return answer
  }

  #send(xid: number, code: number, body: (writer: ByteWriter) => void): void {
    const { writer } = this.#connection!
    frame(writer, () => {
      writer.int32(xid)
      writer.int32(code)
      body(writer)
    })
  }

  #frame(packet: ByteReader): void {
    if (!this.isOpen) {
      this.#welcomed(readConnectResponse(packet))
      return
    }
    const [xid, zxid, error] = [packet.int32(), packet.int64(), packet.int32()]
    if (xid === RESERVED_XID.NOTIFICATION) {
      const { type, path } = watcherEvent.read(packet)
      this.events.push(`${type} ${path}`)
      this.#watched.delete(path)
      return
    }
    if (zxid < this.session.lastZxid) this.#fault(`went back from ${this.session.lastZxid} to ${zxid}`)
    this.session.lastZxid = zxid
    if (xid === RESERVED_XID.PING) {
      this.#answered(this.#pings.shift()!)
      return
    }
    const asked = this.#asked.shift()
    if (asked?.xid !== xid) this.#fault(`answered ${xid}, not ${asked?.xid}`)
    this.#answered(asked!.sentMs)
    asked!.replied(error, packet)
  }

  /** A client that was idle for its whole timeout has no guarantee: its expiry may be in flight. */
  #answered(askedMs: number): void {
    const { session } = this
    if (askedMs <= session.leaseEndsMs)
      session.leaseEndsMs = Math.max(session.leaseEndsMs, askedMs + session.timeoutMs)
  }

  #saw(path: string, mzxid: bigint): void {
    const before = this.#watched.get(path)
    if (before !== undefined && before !== mzxid) this.#fault(`showed a change of ${path} before its event`)
    this.#watched.set(path, mzxid)
  }

  #fault(what: string): void {
    this.#faults.push(`${this.#nowMs.toFixed(1)} ms, session ${this.session.id}: ${what}`)
  }
}

function frame(writer: ByteWriter, write: () => void): void {
  const at = writer.length
  writer.int32(0)
  write()
  writer.setInt32At(at, writer.length - at - 4)
}
