import { assert, unreachable } from '../../../src/platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  CREATE_FLAGS,
  ERROR_CODE,
  type JuteType,
  OPEN_ACL,
  operations as op,
  RESERVED_XID,
  readConnectResponse,
  watcherEvent,
  writeConnectRequest,
} from '../../../src/protocols/zookeeper/index.ts'
import type { Answer, Row, TreeClient } from './tree-client.ts'
import { type PacketListener, TreeLink } from './tree-link.ts'
import { LIVE, ROWS } from './tree-machine.ts'
import type { TreeNode } from './tree-node.ts'
import type { TreeOperation } from './tree-types.ts'

/** Time without an answer after which a client reconnects. */
const TIMEOUT_MS = 1_500
const utf8 = new TextEncoder()
const text = new TextDecoder()
const NO_DATA = new Uint8Array(0)

interface Asked {
  readonly xid: number
  readonly sentMs: number
  readonly isWrite: boolean
  /** `error` undefined: the connection ended. */
  readonly ended: (error: number | undefined, body: ByteReader) => void
}

/**
 * One ZooKeeper connection of a client. It checks that the server never goes back in time, shows a change before its
 * watch event, or expires a session that it has just answered.
 */
export class TreeConnection implements PacketListener {
  readonly node: TreeNode
  readonly #client: TreeClient
  readonly #answer: Answer
  readonly #link: TreeLink
  readonly #row: Row
  readonly #helloMs: number
  #hasSession = false
  /** Operations that wait for the session. */
  #later: (readonly [request: number, operation: TreeOperation])[] = []
  readonly #asked: Asked[] = []
  #xid = 0
  /** The `mzxid` of each watched znode, which must not change before its event. */
  readonly #watched = new Map<string, bigint>()

  constructor(client: TreeClient, node: TreeNode, answer: Answer) {
    const { watch, lastZxid, timeoutMs, id, password } = client
    this.node = node
    this.#client = client
    this.#answer = answer
    this.#row = watch.row()
    this.#helloMs = watch.nowMs
    this.#link = new TreeLink(node.coordinator, this)
    node.links.add(this.#link)
    this.#send((writer) =>
      writeConnectRequest(writer, {
        protocolVersion: 0,
        lastZxidSeen: lastZxid,
        timeoutMs,
        sessionId: id,
        password,
        readOnly: false,
      }),
    )
  }

  get isFinished(): boolean {
    return this.#link.isFinished
  }

  /** True if the oldest request has timed out. */
  get isIgnored(): boolean {
    const sinceMs = this.#hasSession ? this.#asked[0]?.sentMs : this.#helloMs
    return sinceMs !== undefined && this.#client.watch.nowMs - sinceMs > TIMEOUT_MS
  }

  hangUp(): void {
    this.#link.destroy()
  }

  ask(request: number, operation: TreeOperation): void {
    if (this.#hasSession) this.#do(request, operation)
    else this.#later.push([request, operation])
  }

  packet(bytes: Uint8Array, start: number, end: number): void {
    // The client has moved, or the node crashed before sending this.
    if (!this.#client.isAt(this) || !this.node.reaches()) return
    const packet = new ByteReader(bytes, start, end)
    if (this.#hasSession) this.#received(packet)
    else this.#connected(packet)
  }

  closed(): void {
    this.node.links.delete(this.#link)
    if (!this.#client.isAt(this)) return
    for (const [request] of this.#later.splice(0)) this.#answer(request, 'not-executed')
    for (const { ended } of this.#asked.splice(0)) ended(undefined, NOTHING)
  }

  #connected(packet: ByteReader): void {
    const client = this.#client
    const { watch } = client
    const { timeoutMs, sessionId, password } = readConnectResponse(packet)
    if (timeoutMs === 0) {
      if (watch.nowMs < client.leaseEndsMs)
        watch.violated('a session lives as long as its client', `${client.id} ended at ${watch.nowMs}`)
      watch.saw('session ended')
      client.forget()
      return
    }
    const isNew = client.id !== sessionId
    if (!isNew) watch.saw('session moved')
    Object.assign(client, { id: sessionId, password, grantedMs: timeoutMs })
    client.leaseEndsMs = Math.max(client.leaseEndsMs, this.#helloMs + timeoutMs)
    this.#hasSession = true
    if (isNew) this.#create(`${LIVE}/${sessionId}`, CREATE_FLAGS.EPHEMERAL, () => undefined)
    for (const [request, operation] of this.#later.splice(0)) this.#do(request, operation)
  }

  #do(request: number, operation: TreeOperation): void {
    const { f } = operation
    switch (f) {
      case 'put':
        this.#set(request, operation.key, operation.value, -1)
        break
      case 'cas':
        this.#set(request, operation.key, operation.value, operation.version - 1)
        break
      case 'get':
        this.#ask(op.sync, { path: '/' }, false, () => undefined)
        this.#get(request, operation.key)
        break
      case 'look':
        this.#get(request, operation.key)
        break
      case 'row':
        for (let left = operation.count; left > 0; left--) this.#extendRow(left === 1 ? request : undefined)
        break
      case 'hang up':
        this.#answer(request, 'executed')
        this.hangUp()
        break
      case 'leave':
        this.#client.leaseEndsMs = 0
        this.#ask(op.closeSession, undefined, true, (error) => {
          if (error === ERROR_CODE.OK) this.#client.forget()
          this.#answer(request, error === ERROR_CODE.OK ? 'executed' : 'unknown')
        })
        break
      default:
        unreachable(f)
    }
  }

  /** The model's versions start at 1, because 0 means absent. */
  #set(request: number, path: string, value: string, version: number): void {
    this.#ask(op.setData, { path, data: utf8.encode(value), version }, true, (error, body) => {
      if (error === undefined) this.#answer(request, 'unknown')
      else if (error === ERROR_CODE.OK)
        this.#answer(request, 'executed', op.setData.reply.read(body).stat.version + 1)
      else if (error === ERROR_CODE.BAD_VERSION) this.#answer(request, 'executed', null)
      else this.#answer(request, 'not-executed')
    })
  }

  #get(request: number, path: string): void {
    this.#ask(op.getData, { path, watch: true }, false, (error, body) => {
      if (error !== ERROR_CODE.OK) {
        this.#answer(request, 'not-executed')
        return
      }
      const { data, stat } = op.getData.reply.read(body)
      const before = this.#watched.get(path)
      if (before !== undefined && before !== stat.mzxid)
        this.#client.watch.violated('a watch event precedes the changed data', path)
      this.#watched.set(path, stat.mzxid)
      this.#answer(request, 'executed', [text.decode(data ?? NO_DATA), stat.version + 1])
    })
  }

  #extendRow(request: number | undefined): void {
    const row = this.#row
    const position = ++row.asked
    this.#create(`${ROWS}/${row.name}-${position}`, CREATE_FLAGS.PERSISTENT, (error) => {
      if (error === ERROR_CODE.OK) row.answered = position
      if (request !== undefined) this.#answer(request, error === ERROR_CODE.OK ? 'executed' : 'unknown')
    })
  }

  #create(path: string, flags: number, ended: (error: number | undefined) => void): void {
    this.#ask(op.create, { path, data: null, acl: OPEN_ACL, flags }, true, ended)
  }

  #ask<Fields>(
    operation: { readonly code: number; readonly request: JuteType<Fields> },
    fields: Fields,
    isWrite: boolean,
    ended: Asked['ended'],
  ): void {
    const xid = ++this.#xid
    this.#asked.push({ xid, sentMs: this.#client.watch.nowMs, isWrite, ended })
    this.#send((writer) => {
      writer.int32(xid)
      writer.int32(operation.code)
      operation.request.write(writer, fields)
    })
  }

  #send(body: (writer: ByteWriter) => void): void {
    const writer = new ByteWriter(64)
    writer.int32(0)
    body(writer)
    writer.setInt32At(0, writer.length - 4)
    this.#link.send(writer.view())
  }

  #received(packet: ByteReader): void {
    const { watch } = this.#client
    const [xid, zxid, error] = [packet.int32(), packet.int64(), packet.int32()]
    if (xid === RESERVED_XID.NOTIFICATION) {
      this.#watched.delete(watcherEvent.read(packet).path)
      watch.saw('event')
      return
    }
    if (zxid < this.#client.lastZxid)
      watch.violated('a session never sees the past', `${zxid} after ${this.#client.lastZxid}`)
    this.#client.lastZxid = zxid
    const asked = this.#asked.shift()
    assert(asked?.xid === xid, `the answer to ${asked?.xid}, not to ${xid}`)
    if (asked.isWrite && error === ERROR_CODE.OK) watch.wrote(zxid)
    this.#answered(asked.sentMs)
    asked.ended(error, packet)
  }

  /** Extends the session's guaranteed lifetime, unless it had already run out: the expiry may then be in flight. */
  #answered(sentMs: number): void {
    const client = this.#client
    if (sentMs <= client.leaseEndsMs)
      client.leaseEndsMs = Math.max(client.leaseEndsMs, sentMs + client.grantedMs)
  }
}

const NOTHING = new ByteReader(NO_DATA)
