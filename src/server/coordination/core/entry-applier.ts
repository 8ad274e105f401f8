import { isFenbuError } from '../../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import type { Entry } from '../../../protocols/consensus/index.ts'
import {
  ERROR_CODE,
  type ErrorCode,
  EVENT_TYPE,
  idList,
  nextZxid,
  PASSWORD_BYTES,
  ustring,
  type Zxid,
} from '../../../protocols/zookeeper/index.ts'
import type { Node, Stamp } from '../../../protocols/zookeeper/internal.ts'
import { operationByCode, SessionState, sessionId } from '../../../protocols/zookeeper/internal.ts'
import { COMMAND, ENTRY_VERSION } from './commands.ts'
import type { CoordinationOutput } from './output.ts'
import type { CoordinationState } from './state.ts'
import { OperationTransaction } from './transaction.ts'

const NO_BYTES = new Uint8Array(0)

/** Applies the commands of an entry to the state. It accepts any bytes: malformed commands are ignored. */
export class EntryApplier {
  readonly #commands: ByteReader = new ByteReader(NO_BYTES)
  readonly #request: ByteReader = new ByteReader(NO_BYTES)
  readonly #reply: ByteWriter = new ByteWriter(512)

  apply(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    if (entry.data.length === 0) return
    const commands = this.#commands
    commands.reset(entry.data)
    if (commands.uint8() !== ENTRY_VERSION) {
      out.ignored('entry-version')
      return
    }
    try {
      while (commands.remaining > 0) this.#command(commands.uint8(), entry, state, out)
    } catch (error) {
      if (!isMalformed(error)) throw error
      out.ignored('malformed-command')
    }
  }

  #command(type: number, entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    if (type === COMMAND.OPERATION) this.#operation(entry, state, out)
    else if (type === COMMAND.IDENTIFY) this.#identify(entry, state, out)
    else if (type === COMMAND.REAP) this.#reap(entry, state, out)
    else if (type === COMMAND.CONNECT) this.#connect(entry, state, out)
    else if (type === COMMAND.RESUME) this.#resume(entry, state, out)
    else if (type === COMMAND.CLOSE) this.#close(entry, state, out)
    else if (type === COMMAND.EXPIRE) this.#expire(entry, state, out)
    else {
      out.ignored('unknown-command')
      this.#commands.skip(this.#commands.remaining)
    }
  }

  #operation(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const commands = this.#commands
    const high = commands.uint32()
    const low = commands.uint32()
    const generation = commands.counter()
    const number = commands.counter()
    const code = commands.int32()
    const length = commands.int32()
    const start = commands.offset
    commands.skip(length)

    const session = admitted(high, low, generation, number, state, out)
    if (session === undefined) return

    const stamp = stampOf(entry, state)
    const { zxid } = stamp
    state.sessions.advance(session, entry.index, stamp.leaseMs)

    // The request is decoded and validated only here, against the replicated state, so every replica gets the same result.
    this.#request.reset(entry.data, start, start + length)
    this.#reply.reset()
    const transaction = new OperationTransaction(state.tree, session, stamp)
    const error = applyOperation(code, this.#request, transaction, this.#reply)

    // The watches fire first, because a client must get an event before any reply that shows the change.
    transaction.emitChanges(out)
    const body = error === ERROR_CODE.OK ? this.#reply.view() : NO_BYTES
    out.replied(session, generation, number, zxid, error, body)
  }

  /** Has no effect if the session has moved to another connection. */
  #identify(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const commands = this.#commands
    const session = state.sessions.get(commands.uint32(), commands.uint32())
    const generation = commands.counter()
    const identities = idList.read(commands)
    if (session?.generation !== generation) return
    state.sessions.identify(session, identities, entry.index, leaseOf(entry))
    out.sessionIdentified?.(session)
  }

  /** Has no effect if the node has got children or new data meanwhile. */
  #reap(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const node = state.tree.get(ustring.read(this.#commands))
    if (node?.isDue(leaseOf(entry))) deleteNode(node, stampOf(entry, state), state, out)
  }

  #connect(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const { high, low, password, timeoutMs, ticket } = this.#connectFields()
    if (isZeroId(high, low) || state.sessions.get(high, low) !== undefined) {
      out.sessionRefused(sessionId(high, low), ticket, 'session-exists')
      return
    }
    const zxid = take(entry, state)
    // Not slice(), which shares memory for a Buffer.
    const own = new Uint8Array(password)
    const session = new SessionState(high, low, own, timeoutMs, entry.index, leaseOf(entry))
    state.sessions.add(session)
    out.sessionOpened(session, ticket, zxid)
  }

  /** The password is checked first, so that a wrong one does not disturb the current connection. */
  #resume(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const { high, low, password, timeoutMs, ticket } = this.#connectFields()
    const session = state.sessions.get(high, low)
    if (session === undefined || !session.hasPassword(password)) {
      const reason = session === undefined ? 'unknown-session' : 'wrong-password'
      out.sessionRefused(sessionId(high, low), ticket, reason)
      return
    }
    state.sessions.resume(session, timeoutMs, entry.index, leaseOf(entry))
    out.sessionResumed(session, ticket, state.zxid)
  }

  #close(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const commands = this.#commands
    const high = commands.uint32()
    const low = commands.uint32()
    const generation = commands.counter()
    const number = commands.counter()
    const session = admitted(high, low, generation, number, state, out)
    if (session === undefined) return
    const zxid = endSession(session, entry, state, out)
    out.replied(session, generation, number, zxid, ERROR_CODE.OK, NO_BYTES)
    out.sessionClosed(session, 'closed', zxid)
  }

  /** Has no effect if the session was active after the leader's decision. */
  #expire(entry: Entry, state: CoordinationState, out: CoordinationOutput): void {
    const commands = this.#commands
    const high = commands.uint32()
    const low = commands.uint32()
    const lastSeenIndex = commands.counter()
    const session = state.sessions.get(high, low)
    if (session === undefined || session.lastIndex > lastSeenIndex) return
    out.sessionClosed(session, 'expired', endSession(session, entry, state, out))
  }

  #connectFields(): {
    high: number
    low: number
    password: Uint8Array
    timeoutMs: number
    ticket: number
  } {
    const commands = this.#commands
    return {
      high: commands.uint32(),
      low: commands.uint32(),
      password: commands.bytes(PASSWORD_BYTES),
      timeoutMs: commands.int32(),
      ticket: commands.counter(),
    }
  }
}

/** 0 is the ephemeralOwner of persistent nodes, so no session may have this id. */
function isZeroId(high: number, low: number): boolean {
  return high === 0 && low === 0
}

/**
 * Returns the session if this write is next in its generation. So the applied writes of a connection are a prefix of
 * those sent.
 */
function admitted(
  high: number,
  low: number,
  generation: number,
  number: number,
  state: CoordinationState,
  out: CoordinationOutput,
): SessionState | undefined {
  const session = state.sessions.get(high, low)
  if (session?.generation === generation && session.nextNumber === number) return session
  if (session === undefined) out.refused(sessionId(high, low), generation, number, 'unknown-session')
  else
    out.refused(
      session.id,
      generation,
      number,
      session.generation === generation ? 'out-of-order' : 'session-moved',
    )
  return undefined
}

function take(entry: Entry, state: CoordinationState): Zxid {
  state.zxid = nextZxid(state.zxid, entry.epoch)
  return state.zxid
}

function stampOf(entry: Entry, state: CoordinationState): Stamp {
  return { zxid: take(entry, state), wallMs: entry.wallMs, leaseMs: leaseOf(entry) }
}

/** Replicated time in whole milliseconds, as it is stored. */
function leaseOf(entry: Entry): number {
  return Math.max(0, Math.trunc(entry.leaseMs))
}

function applyOperation(
  code: number,
  request: ByteReader,
  transaction: OperationTransaction,
  reply: ByteWriter,
): ErrorCode {
  const operation = operationByCode(code)
  if (operation?.kind !== 'write') return ERROR_CODE.UNIMPLEMENTED
  let decoded: unknown
  try {
    decoded = operation.request.read(request)
  } catch (error) {
    if (!isMalformed(error)) throw error
    return ERROR_CODE.MARSHALLING
  }
  return operation.apply(decoded, transaction, reply)
}

/** Deletes the session and its ephemerals under one zxid. */
function endSession(
  session: SessionState,
  entry: Entry,
  state: CoordinationState,
  out: CoordinationOutput,
): Zxid {
  const stamp = stampOf(entry, state)
  for (const path of session.ephemerals) {
    const node = state.tree.get(path)
    if (node !== undefined) deleteNode(node, stamp, state, out)
  }
  state.sessions.delete(session)
  return stamp.zxid
}

function deleteNode(node: Node, stamp: Stamp, { tree }: CoordinationState, out: CoordinationOutput): void {
  const { path, acl } = node
  const parentAcl = tree.parentOf(node).acl
  tree.delete(node, stamp)
  out.changed({ type: EVENT_TYPE.DELETED, path, zxid: stamp.zxid, acl, parentAcl })
}

function isMalformed(error: unknown): boolean {
  return isFenbuError(error) && error.code.startsWith('BYTES_')
}
