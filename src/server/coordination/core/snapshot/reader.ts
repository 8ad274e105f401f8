import { isFenbuError } from '../../../../platform/base/index.ts'
import { ByteReader } from '../../../../platform/bytes/index.ts'
import type { SnapshotLoader } from '../../../../protocols/consensus/index.ts'
import {
  aclList,
  coordinationError,
  idList,
  isValidPath,
  PASSWORD_BYTES,
  RESERVED_PATHS,
  ustring,
} from '../../../../protocols/zookeeper/index.ts'
import type { AclList } from '../../../../protocols/zookeeper/internal.ts'
import { hashOfIdentities, SessionState } from '../../../../protocols/zookeeper/internal.ts'
import { CoordinationState } from '../state.ts'
import { RECORD, SNAPSHOT_MAGIC, SNAPSHOT_VERSION } from './format.ts'

/**
 * Builds a state from the chunks of a `SnapshotWriter`, and passes it to `loaded` once it is complete and its digest
 * matches.
 */
export class SnapshotReader implements SnapshotLoader {
  readonly #state: CoordinationState
  readonly #acls: AclList[] = []
  readonly #loaded: (state: CoordinationState) => void
  #phase: 'start' | 'records' | 'end' | 'finished' = 'start'

  constructor(seed: number, loaded: (state: CoordinationState) => void) {
    this.#state = new CoordinationState(seed)
    this.#loaded = loaded
  }

  add(chunk: Uint8Array): void {
    const reader = new ByteReader(chunk)
    try {
      while (reader.remaining > 0) this.#record(reader)
    } catch (error) {
      if (!isFenbuError(error) || !error.code.startsWith('BYTES_')) throw error
      throw coordinationError('COORDINATION_SNAPSHOT_INVALID', 'a record of the snapshot is malformed', {
        cause: error,
      })
    }
  }

  finish(): void {
    if (this.#phase !== 'end')
      throw invalid(`the snapshot has no end record: it stops in phase "${this.#phase}"`)
    this.#phase = 'finished'
    this.#loaded(this.#state)
  }

  #record(reader: ByteReader): void {
    const type = reader.uint8()
    if (this.#phase !== (type === RECORD.HEADER ? 'start' : 'records'))
      throw invalid(`record of type ${type} in phase "${this.#phase}"`)
    if (type === RECORD.NODE) this.#node(reader)
    else if (type === RECORD.SESSION) this.#session(reader)
    else if (type === RECORD.ACL) this.#acls.push(this.#state.tree.acls.intern(aclList.read(reader)))
    else if (type === RECORD.HEADER) this.#header(reader)
    else if (type === RECORD.END) this.#end(reader)
    else throw invalid(`unknown record type ${type}`)
  }

  #header(reader: ByteReader): void {
    if (reader.uint32() !== SNAPSHOT_MAGIC) throw invalid('the data is not a coordination snapshot')
    const version = reader.uint8()
    if (version !== SNAPSHOT_VERSION)
      throw invalid(`the snapshot has version ${version}; this code reads version ${SNAPSHOT_VERSION}`)
    this.#state.zxid = { epoch: reader.uint32(), counter: reader.uint32() }
    this.#phase = 'records'
  }

  #session(reader: ByteReader): void {
    const high = reader.uint32()
    const low = reader.uint32()
    const password = new Uint8Array(reader.bytes(PASSWORD_BYTES))
    const timeoutMs = reader.int32()
    const generation = reader.counter()
    const nextNumber = reader.counter()
    const session = new SessionState(high, low, password, timeoutMs, reader.counter(), reader.counter())
    session.generation = generation
    session.nextNumber = nextNumber
    session.identities = idList.read(reader)
    session.identitiesHash = hashOfIdentities(session.identities)
    if (this.#state.sessions.get(high, low) !== undefined) throw invalid(`session ${session.id} occurs twice`)
    this.#state.sessions.add(session)
  }

  #node(reader: ByteReader): void {
    const path = ustring.read(reader)
    const acl = this.#acls[reader.uint32()]
    if (acl === undefined) throw invalid(`node ${path} refers to an ACL that has not been defined`)
    const creates = reader.int32()
    const expiry = reader.boolean()
      ? { ttlMs: reader.counter(), writtenLeaseMs: reader.counter() }
      : undefined
    const image = reader.bytes(reader.int32())
    if (!isValidPath(path) || !this.#state.tree.load({ path, acl, creates, expiry, image }))
      throw invalid(`node ${path} is invalid, occurs twice, or has an inconsistent image`)
  }

  #end(reader: ByteReader): void {
    const { tree, sessions } = this.#state
    if (tree.missing !== undefined) throw invalid(`node ${tree.missing} is missing, but has children`)
    for (const path of RESERVED_PATHS)
      if (tree.get(path) === undefined) throw invalid(`the reserved node ${path} is missing`)
    const expected = { nodes: reader.counter(), sessions: reader.counter(), digest: reader.uint32() }
    const actual = { nodes: tree.size, sessions: sessions.size, digest: this.#state.digest() }
    for (const name of ['nodes', 'sessions', 'digest'] as const)
      if (expected[name] !== actual[name])
        throw invalid(`the snapshot says ${name} ${expected[name]}, its records give ${actual[name]}`)
    this.#phase = 'end'
  }
}

function invalid(message: string): Error {
  return coordinationError('COORDINATION_SNAPSHOT_INVALID', message)
}
