import {
  abortingOnReturn,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  isFenbuError,
  onAbort,
  oneOfOption,
  optionError,
  type StandardSchema,
  shown,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { DataRecord, ReadLevel, WriteOperation, WriteResult } from '../../protocols/data-sets/index.ts'
import { kvError, OPERATIONS_MAX, TTL_MS_MAX } from '../../protocols/data-sets/internal.ts'
import {
  CALL_OPTIONS,
  callOf,
  checkSize,
  type DataCallOptions,
  type DataListOptions,
  keyOf,
  LIST_OPTIONS,
  rangeOf,
  ValueFormat,
} from './arguments.ts'
import type { Call, Link } from './backend.ts'

/** Options of a CP data set. */
export interface CpOptions<Value = unknown> {
  /** Selects a CP data set: each write needs a majority of the servers. */
  readonly consistency: 'cp'
  /** Default level of reads. Default `linearizable`. */
  readonly read?: ReadLevel
  /** A Standard Schema (zod, valibot, …) that every written and every read value must match. */
  readonly schema?: StandardSchema<unknown, Value>
}

export interface CpReadOptions extends DataCallOptions {
  /** Default: the data set's `read`. */
  readonly read?: ReadLevel
}

export interface CpDeleteOptions extends DataCallOptions {
  /** Applies the write only if the key has this version. 0 requires that the key does not exist. */
  readonly ifVersion?: number
}

export interface CpPutOptions extends CpDeleteOptions {
  /** Time after which the key is deleted, in ms. Default: never, even if the previous value had a TTL. */
  readonly ttlMs?: number
}

export interface CpWatchOptions {
  /** Reports only the keys that start with it. Default: all keys. */
  readonly prefix?: string
  /**
   * Reports the changes after this version, such as that of a listed page. Default: the changes from now on. To resume a
   * watch use `afterChange`, because all changes of an atomic write have the same version.
   */
  readonly afterVersion?: number
  /** Resumes an earlier watch after this change of it, also within an atomic write. */
  readonly afterChange?: {
    /** Key of the last change that was handled. */
    readonly key: string
    /** Version of that change. */
    readonly version: number
  }
  /** Ends the iteration. */
  readonly signal?: AbortSignal
}

/** A value and its version, which is higher than that of every earlier value of the key. */
export interface Versioned<Value> {
  readonly value: Value
  readonly version: number
}

/** The result of a put or delete. If `done` is false, `version` is the key's current one, or 0 if it is absent. */
export interface CpResult {
  readonly done: boolean
  readonly version: number
}

/** One operation of an atomic write. `check` only requires a version. */
export type CpOperation<Value> =
  | {
      readonly type: 'put'
      readonly key: string
      readonly value: Value
      readonly ifVersion?: number
      readonly ttlMs?: number
    }
  | { readonly type: 'delete'; readonly key: string; readonly ifVersion?: number }
  | { readonly type: 'check'; readonly key: string; readonly ifVersion: number }

/** The version of an atomic write, or the first key whose condition failed, with its current version. */
export type CpWriteResult =
  | { readonly done: true; readonly version: number }
  | { readonly done: false; readonly key: string; readonly version: number }

/** One page of keys, in the order of their UTF-8 bytes. */
export interface CpPage<Value> {
  readonly entries: (Versioned<Value> & { readonly key: string })[]
  /** The `after` of the next page. Undefined on the last page. */
  readonly next: string | undefined
  /** The page shows the data set as of this version. */
  readonly version: number
}

/** A change that a watch reports. An expiry is a `delete`. */
export type CpChange<Value> =
  | { readonly type: 'put'; readonly key: string; readonly value: Value; readonly version: number }
  | { readonly type: 'delete'; readonly key: string; readonly version: number }

/** The point after which a watch starts: a whole version, or the change of one key in it. */
interface Position {
  readonly version: number
  readonly key?: string
}

const READ_OPTIONS = [...CALL_OPTIONS, 'read']
const DELETE_OPTIONS = [...CALL_OPTIONS, 'ifVersion']
const PUT_OPTIONS = [...DELETE_OPTIONS, 'ttlMs']
const OPERATION_FIELDS = {
  put: ['type', 'key', 'value', 'ifVersion', 'ttlMs'],
  delete: ['type', 'key', 'ifVersion'],
  check: ['type', 'key', 'ifVersion'],
} as const

/**
 * A consistent map from strings to JSON values. A write needs a majority of the servers, and is on their disks before
 * it is acknowledged.
 */
export class CpDataSet<Value = unknown> {
  readonly name: string
  readonly #link: Link
  readonly #read: ReadLevel
  readonly #format: ValueFormat<Value>

  /** @internal */
  constructor(link: Link, name: string, { read, schema }: CpOptions<Value>) {
    this.name = name
    this.#link = link
    this.#read = levelOf(read, 'linearizable')
    this.#format = new ValueFormat(name, schema)
  }

  /** Reads a key's value with its version. Resolves with undefined if the key does not exist. */
  async get(key: string, options: CpReadOptions = {}): Promise<Versioned<Value> | undefined> {
    const call = callOf(this.#link, options, READ_OPTIONS)
    const level = levelOf(options.read, this.#read)
    const [record] = (await (await this.#link.backend()).get(this.name, keyOf(key), level, call)).records
    return record && { value: await this.#format.decode(key, record.value), version: record.version }
  }

  /** Sets the value of a key. `done` is false if `ifVersion` did not match. */
  async put(key: string, value: Value, options: CpPutOptions = {}): Promise<CpResult> {
    const call = callOf(this.#link, options, PUT_OPTIONS)
    const { failed, version } = await this.#write([{ ...options, type: 'put', key, value }], call)
    return { done: failed === undefined, version }
  }

  /** Deletes a key. `done` is false if it was absent or `ifVersion` did not match. */
  async delete(key: string, options: CpDeleteOptions = {}): Promise<CpResult> {
    const call = callOf(this.#link, options, DELETE_OPTIONS)
    const { failed, version, changed } = await this.#write([{ ...options, type: 'delete', key }], call)
    return { done: changed > 0, version: failed === undefined && changed === 0 ? 0 : version }
  }

  /** Applies up to 128 operations on different keys: all of them if every condition holds, and otherwise none. */
  async write(
    operations: readonly CpOperation<Value>[],
    options: DataCallOptions = {},
  ): Promise<CpWriteResult> {
    const call = callOf(this.#link, options)
    checkOperations(operations)
    const { failed, version } = await this.#write(operations, call)
    return failed === undefined
      ? { done: true, version }
      : { done: false, key: operations[failed]!.key, version }
  }

  /** Reads one page of keys. Each page is consistent in itself; writes may happen between two pages. */
  async list(options: DataListOptions & CpReadOptions = {}): Promise<CpPage<Value>> {
    const call = callOf(this.#link, options, [...LIST_OPTIONS, 'read'])
    const level = levelOf(options.read, this.#read)
    const page = await (await this.#link.backend()).list(this.name, rangeOf(options), level, call)
    const entries: CpPage<Value>['entries'] = []
    for (const { key, value, version } of page.records)
      entries.push({ key, value: await this.#format.decode(key, value), version })
    return { entries, next: page.hasMore ? entries.at(-1)?.key : undefined, version: page.version }
  }

  /**
   * Resolves with the changes from now on: each once, in version order, across reconnections and failovers. The
   * iteration ends when the signal aborts or the client closes, and fails with `KV_WATCH_BEHIND` instead of skipping.
   */
  async watch(options: CpWatchOptions = {}): Promise<AsyncIterable<CpChange<Value>>> {
    const call = callOf(this.#link, options, ['prefix', 'afterVersion', 'afterChange', 'signal'])
    const range = { prefix: keyOf(options.prefix ?? '', 'prefix', 0), after: '', limit: 1 }
    const given = positionOf(options)
    const { version } = await (await this.#link.backend()).list(this.name, range, 'linearizable', call)
    return abortingOnReturn((left, leave) =>
      this.#changes(left, leave, range.prefix, given ?? { version }, call),
    )
  }

  async *#changes(
    left: AbortSignal,
    leave: (reason: unknown) => void,
    prefix: string,
    after: Position,
    call: Call,
  ): AsyncGenerator<CpChange<Value>, void, undefined> {
    const removeListener = onAbort(call.signal, leave)
    try {
      for await (const records of this.#batches(prefix, after, { ...call, signal: left }))
        for (const { key, value, version } of records) {
          if (left.aborted) return
          if (value === '') yield { type: 'delete', key, version }
          else yield { type: 'put', key, value: await this.#format.decode(key, value), version }
        }
    } finally {
      removeListener()
    }
  }

  /** Ends when the signal aborts or the client closes. */
  async *#batches(prefix: string, after: Position, call: Call): AsyncIterable<readonly DataRecord[]> {
    const afterVersion = after.key === undefined ? after.version : after.version - 1
    const isPosition = ({ key, version }: DataRecord): boolean =>
      version === after.version && key === after.key
    try {
      for await (const records of (await this.#link.backend()).watch(this.name, prefix, afterVersion, call))
        yield records.slice(records.findIndex(isPosition) + 1)
    } catch (error) {
      if (!call.signal?.aborted && !isFenbuError(error, 'KV_CLOSED')) throw error
    }
  }

  async #write(operations: readonly CpOperation<Value>[], call: Call): Promise<WriteResult> {
    // All values are serialised before the first await, so that the caller may change them.
    const encoding = operations.map(async (operation): Promise<WriteOperation> => {
      const { type, ifVersion } = operation
      const key = keyOf(operation.key)
      wholeNumberOption('kv', 'ifVersion', ifVersion, 0, 0)
      if (operation.type === 'put') {
        const ttlMs = wholeNumberOption('kv', 'ttlMs', operation.ttlMs, 0, 1, TTL_MS_MAX)
        return { type, key, ifVersion, ttlMs, value: await this.#format.encode(key, operation.value) }
      }
      return { type, key, ifVersion, ttlMs: 0, value: '' }
    })
    const encoded = await Promise.all(encoding)
    checkSize(this.name, encoded)
    return await (await this.#link.backend()).write(this.name, encoded, call)
  }
}

function positionOf({ afterVersion, afterChange }: CpWatchOptions): Position | undefined {
  const version = wholeNumberOption('kv', 'afterVersion', afterVersion, -1, 0)
  if (afterChange === undefined) return version === -1 ? undefined : { version }
  if (afterVersion !== undefined)
    throw optionError('OPTION_INVALID', 'kv: a watch takes afterVersion or afterChange, not both')
  const expected = 'a change that a watch has reported, or its { key, version }'
  checkRecord('kv', 'afterChange', afterChange, expected)
  if (
    typeof afterChange.key !== 'string' ||
    !Number.isSafeInteger(afterChange.version) ||
    afterChange.version < 1
  )
    throw invalidOption('kv', 'afterChange', afterChange, expected)
  return { key: afterChange.key, version: afterChange.version }
}

function levelOf(read: ReadLevel | undefined, fallback: ReadLevel): ReadLevel {
  if (read === undefined) return fallback
  if (read === 'linearizable' || read === 'sequential' || read === 'local') return read
  if (typeof read !== 'object' || read?.maxStalenessMs === undefined)
    throw invalidOption('kv', 'read', read, 'linearizable, sequential, local or { maxStalenessMs }')
  checkKnownOptions('kv: read', read, ['maxStalenessMs'])
  return { maxStalenessMs: wholeNumberOption('kv', 'maxStalenessMs', read.maxStalenessMs, 0, 0) }
}

function checkOperations(operations: readonly CpOperation<unknown>[]): void {
  if (!Array.isArray(operations) || operations.length === 0 || operations.length > OPERATIONS_MAX)
    throw invalidOption('kv', 'operations', operations, `a list of 1 to ${OPERATIONS_MAX} operations`)
  const keys = new Set<string>()
  for (const operation of operations as readonly CpOperation<unknown>[]) {
    const type = oneOfOption('kv: operation', 'type', operation?.type ?? null, 'put', [
      'put',
      'delete',
      'check',
    ])
    checkKnownOptions(`kv: ${type}`, operation, OPERATION_FIELDS[type])
    if (type === 'check' && operation.ifVersion === undefined)
      throw invalidOption('kv: check', 'ifVersion', undefined, 'a version, or 0 for an absent key')
    if (keys.has(operation.key))
      throw kvError(
        'KV_KEY_INVALID',
        `the key ${shown(operation.key)} occurs twice in one write; name it once`,
      )
    keys.add(operation.key)
  }
}
