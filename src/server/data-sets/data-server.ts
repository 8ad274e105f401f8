import { shown, type World, withTimeout } from '../../platform/base/index.ts'
import type { Connection, ConnectionHandler } from '../../platform/host/index.ts'
import {
  AP_TYPES,
  type ApType,
  choiceAt,
  type DataFrame,
  type DataFrameOf,
  type DataKind,
  decodeDots,
  decodeOperations,
  encodeDots,
  KEY_BYTES_MAX,
  type KeyRange,
  kvError,
  levelOf,
  OPERATIONS_MAX,
  PAGE_RECORDS_MAX,
  type Page,
  WRITE_BYTES_MAX,
} from '../../protocols/data-sets/index.ts'
import type { ApReplica } from './ap-replica.ts'
import type { CpReplica } from './cp-replica.ts'
import { DataConnection } from './data-connection.ts'
import { PasswordCheck } from './password-check.ts'

export interface DataServerSetup {
  readonly world: Pick<World, 'clock' | 'timers'>
  /** The users that may connect, as `user:hash`. Undefined admits every client. */
  readonly users: readonly string[] | undefined
  /** Approximate memory, in bytes, above which writes that add data are rejected. */
  readonly maxBytes: number
  /** Called only while a replica is open. */
  readonly clusterId: () => string
}

/** Time for which the first write to an AP data set waits for a quorum to reserve its name, in ms. */
const DECLARE_WAIT_MS = 500
/** Upper bound on the encoding of an operation without its key and value. */
const OPERATION_BYTES = 32

/** Executes the requests of data set clients on one server's CP and AP replicas. */
export class DataServer {
  /** Undefined until the replica is open. */
  cp: CpReplica | undefined
  ap: ApReplica | undefined
  readonly #setup: DataServerSetup
  readonly #passwords: PasswordCheck

  constructor(setup: DataServerSetup) {
    this.#setup = setup
    this.#passwords = new PasswordCheck(setup.world.clock, setup.users)
  }

  accept(connection: Connection): ConnectionHandler {
    return new DataConnection(
      connection,
      this.#passwords,
      (request) => this.#execute(request),
      () => ({ clusterId: this.#setup.clusterId() }),
    )
  }

  /** Replaces the users, and closes the connections of those that were removed. */
  setUsers(users: readonly string[]): void {
    this.#passwords.setUsers(users)
  }

  /** Approximate memory of all data sets. */
  get bytes(): number {
    return (this.cp?.machine.bytes ?? 0) + (this.ap?.machine.state.bytes ?? 0)
  }

  async close(): Promise<void> {
    await this.ap?.close()
    await this.cp?.close()
  }

  /** The request shares the connection's read buffer, so its bytes are used before the first `await`. */
  #execute(request: DataFrame): Promise<DataFrame | Page> {
    if ('set' in request) checkKey('the name of a data set', request.set)
    switch (request.type) {
      case 'get':
      case 'list':
        return this.#read(request)
      case 'changes':
        return this.#requiredCp().changes(request.set, request.prefix, request.afterVersion)
      case 'write':
        return this.#write(request)
      case 'apGet':
      case 'apList':
      case 'apStatus':
        return this.#apRead(request)
      case 'apUpdate':
        return this.#apUpdate(request)
      default:
        throw kvError('KV_PROTOCOL_VIOLATION', `a client must not send a "${request.type}" frame here`)
    }
  }

  async #read(request: DataFrameOf<'get'> | DataFrameOf<'list'>): Promise<Page> {
    const cp = this.#requiredCp()
    await cp.satisfy(levelOf(request), request.seen)
    this.#checkKind(request.set, 'cp')
    return request.type === 'get'
      ? cp.machine.get(request.set, request.key)
      : cp.machine.list(request.set, rangeOf(request))
  }

  async #write({ id, set, operations: bytes }: DataFrameOf<'write'>): Promise<DataFrame> {
    const cp = this.#requiredCp()
    this.#checkKind(set, 'cp')
    checkSize(bytes.length - OPERATIONS_MAX * OPERATION_BYTES)
    const operations = decodeOperations(bytes)
    if (operations.length > OPERATIONS_MAX)
      throw kvError('KV_PROTOCOL_VIOLATION', `a write has more than ${OPERATIONS_MAX} operations`)
    for (const { type, key, value } of operations) {
      checkKey('a key', key)
      if (type === 'put' && value === '')
        throw kvError('KV_VALUE_INVALID', `the value of ${shown(key)} is empty`)
    }
    if (this.#isFull && cp.machine.growthOf(set, operations) > 0) throw this.#full()
    const result = await cp.write(set, bytes)
    if (result === undefined) throw kindDiffers(set, cp.machine.kindOf(set)!, 'cp')
    const { version, failed, changed } = result
    return {
      type: 'written',
      id,
      latest: cp.machine.version,
      version,
      failed: failed === undefined ? 0 : failed + 1,
      changed,
    }
  }

  async #apRead(
    request: DataFrameOf<'apGet'> | DataFrameOf<'apList'> | DataFrameOf<'apStatus'>,
  ): Promise<DataFrame | Page> {
    const { id, set } = request
    const ap = this.#requiredAp()
    const crdt = choiceAt(AP_TYPES, request.crdt)
    await ap.include(decodeDots(request.required))
    this.#checkKind(set, crdt)
    if (request.type === 'apGet') return ap.machine.get(set, crdt, request.key)
    if (request.type === 'apList') return ap.machine.list(set, crdt, rangeOf(request))
    return { type: 'report', id, json: JSON.stringify(ap.report(set, crdt)) }
  }

  async #apUpdate(request: DataFrameOf<'apUpdate'>): Promise<DataFrame> {
    const { id, set, key, value, convergeMs } = request
    const ap = this.#requiredAp()
    const crdt = choiceAt(AP_TYPES, request.crdt)
    checkUpdate(crdt, key, value)
    await ap.include(decodeDots(request.required))
    if (this.#kindOf(set, crdt) === undefined) await this.#declare(set, crdt)
    this.#checkKind(set, crdt)
    if (this.#isFull) {
      const [former] = ap.machine.get(set, crdt, key).records
      const isCounted = crdt === 'counter' && ap.machine.state.set(set, crdt) !== undefined
      if (!isCounted && (crdt === 'counter' || value.length > (former?.value.length ?? 0))) throw this.#full()
    }
    const result = await ap.update({ set, crdt, key, value, convergeMs })
    return { type: 'updated', id, value: String(result.value), dots: encodeDots(result.dots) }
  }

  /** With a quorum, the CP log decides between concurrent first writes. Without one, the write goes ahead. */
  async #declare(set: string, crdt: ApType): Promise<void> {
    const declared = this.cp?.declare(set, crdt).catch(() => undefined)
    if (declared) await withTimeout(this.#setup.world.timers, DECLARE_WAIT_MS, declared, () => undefined)
  }

  /** Prefers `wanted`: if two sides of a partition gave one name different kinds, each keeps its data. */
  #kindOf(set: string, wanted: DataKind): DataKind | undefined {
    const declared = this.cp?.machine.kindOf(set)
    if (declared === wanted) return wanted
    const present = AP_TYPES.filter((crdt) => this.ap?.machine.state.set(set, crdt) !== undefined)
    return present.find((crdt) => crdt === wanted) ?? declared ?? present[0]
  }

  #checkKind(set: string, wanted: DataKind): void {
    const kind = this.#kindOf(set, wanted)
    if (kind !== undefined && kind !== wanted) throw kindDiffers(set, kind, wanted)
  }

  get #isFull(): boolean {
    return this.bytes >= this.#setup.maxBytes
  }

  #full(): Error {
    return kvError(
      'KV_FULL',
      `the data sets have reached their limit of ${this.#setup.maxBytes} bytes; delete keys, or raise the server's kv.maxBytes (--max-data-bytes)`,
    )
  }

  #requiredCp(): CpReplica {
    if (this.cp) return this.cp
    throw kvError(
      'KV_UNAVAILABLE',
      'this server has no CP data sets yet: it is starting, or a member of its cluster runs a version without them',
    )
  }

  #requiredAp(): ApReplica {
    if (this.ap === undefined) throw kvError('KV_UNAVAILABLE', 'this server is starting')
    this.ap.checkServing()
    return this.ap
  }
}

function rangeOf({ prefix, after, limit }: KeyRange): KeyRange {
  return { prefix, after, limit: Math.min(limit, PAGE_RECORDS_MAX) }
}

function checkKey(what: string, key: string): void {
  const bytes = Buffer.byteLength(key)
  if (bytes === 0 || bytes > KEY_BYTES_MAX)
    throw kvError('KV_KEY_INVALID', `${what} has ${bytes} bytes; allowed: 1 to ${KEY_BYTES_MAX}`)
}

function checkSize(bytes: number): void {
  if (bytes > WRITE_BYTES_MAX)
    throw kvError('KV_VALUE_TOO_LARGE', `a write has more than ${WRITE_BYTES_MAX} bytes of keys and values`)
}

function checkUpdate(crdt: ApType, key: string, value: string): void {
  if (crdt === 'set' || crdt === 'map') checkKey('a key', key)
  else if (key !== '') throw kvError('KV_KEY_INVALID', `a ${crdt} has no keys`)
  checkSize(Buffer.byteLength(value))
  if (crdt === 'counter' && !/^-?\d{1,16}$/.test(value))
    throw kvError('KV_VALUE_INVALID', `the increment ${shown(value)} is not an integer`)
}

function kindDiffers(set: string, kind: DataKind, wanted: DataKind): Error {
  const optionsOf = (one: DataKind): string =>
    one === 'cp' ? "{ consistency: 'cp' }" : `{ consistency: 'ap', type: '${one}' }`
  return kvError(
    'KV_KIND_DIFFERS',
    `data set ${shown(set)} was opened with ${optionsOf(wanted)}, but it is ${optionsOf(kind)}; use those options or another name`,
  )
}
