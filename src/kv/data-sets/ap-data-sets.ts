import {
  booleanOption,
  invalidOption,
  type StandardSchema,
  shown,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { ApType, KeyRange, Page } from '../../protocols/data-sets/index.ts'
import { kvError, PAGE_RECORDS_MAX } from '../../protocols/data-sets/internal.ts'
import {
  callOf,
  checkSize,
  type DataCallOptions,
  type DataListOptions,
  keyOf,
  LIST_OPTIONS,
  rangeOf,
  ValueFormat,
} from './arguments.ts'
import type { ApBackend, ApTarget, Call, Link } from './backend.ts'

/** Options of an AP data set. */
export interface ApOptions<Type extends ApType = ApType> {
  /** Selects an AP data set: each server accepts writes during a partition, and they are merged later. */
  readonly consistency: 'ap'
  /** The data type, which decides how concurrent writes are merged. */
  readonly type: Type
  /**
   * Time within which all servers should have each other's writes, in ms, from 1,000. Default 5,000. A server that
   * exceeds it shows in `status()`, and the other servers log a warning. It does not change how fast writes spread.
   */
  readonly convergeMs?: number
  /**
   * Lets only a server that has this handle's earlier writes answer it. While no such server is reachable, calls fail
   * with `KV_UNAVAILABLE`. Default false.
   */
  readonly readYourWrites?: boolean
}

/** Options of an AP register or map. */
export interface ApValueOptions<Type extends ApType = ApType, Value = unknown> extends ApOptions<Type> {
  /** A Standard Schema (zod, valibot, …) that every written and every read value must match. */
  readonly schema?: StandardSchema<unknown, Value>
}

/** The state of an AP data set on the server that answered. */
export interface ApStatus {
  /** True if `lagging` is empty. */
  readonly converged: boolean
  /** The members with which this server has not converged within `convergeMs`, or not yet since it started. */
  readonly lagging: readonly { readonly id: string; readonly address: string; readonly lagMs: number }[]
  /** Number of writes to a register or map that lost to a concurrent write on this server. */
  readonly discardedWrites: number
  /** Number of deletions that this server keeps until every member has them. */
  readonly tombstones: number
}

/** One page of an AP map, in the order of the keys' UTF-8 bytes. */
export interface ApPage<Value> {
  readonly entries: { readonly key: string; readonly value: Value }[]
  /** The `after` of the next page. Undefined on the last page. */
  readonly next: string | undefined
}

const CONVERGE_MS_DEFAULT = 5_000
/** Heartbeats confirm convergence only a few times a second. */
const CONVERGE_MS_MIN = 1_000

/** A data set that any server reads and writes without a quorum. A write is on that server's disk when it resolves. */
export abstract class ApDataSet {
  readonly name: string
  readonly #link: Link
  readonly #target: ApTarget

  /** @internal */
  constructor(link: Link, name: string, options: ApOptions) {
    const { type: crdt, convergeMs: given, readYourWrites } = options
    const convergeMs = wholeNumberOption(
      'kv',
      'convergeMs',
      given,
      CONVERGE_MS_DEFAULT,
      CONVERGE_MS_MIN,
      TIMER_MS_MAX,
    )
    const ownWrites = booleanOption('kv', 'readYourWrites', readYourWrites, false) ? [] : undefined
    this.name = name
    this.#link = link
    this.#target = { name, crdt, convergeMs, ownWrites }
  }

  async status(options: DataCallOptions = {}): Promise<ApStatus> {
    const call = this.callOf(options)
    const { members, discardedWrites, tombstones } = await (await this.#backend()).apStatus(
      this.#target,
      call,
    )
    const lagging = members
      .filter(({ lagMs, hasConverged }) => !hasConverged || lagMs > this.#target.convergeMs)
      .map(({ id, address, lagMs }) => ({ id, address, lagMs }))
    return { converged: lagging.length === 0, lagging, discardedWrites, tombstones }
  }

  /** @internal */
  protected callOf(options: DataCallOptions, known?: readonly string[]): Call {
    return callOf(this.#link, options, known)
  }

  /** @internal */
  protected async readKey(key: string, options: DataCallOptions): Promise<string | undefined> {
    const call = this.callOf(options)
    return (await (await this.#backend()).apGet(this.#target, key, call)).records[0]?.value
  }

  /** @internal */
  protected async readRange(range: KeyRange, call: Call): Promise<Page> {
    return await (await this.#backend()).apList(this.#target, range, call)
  }

  /** @internal */
  protected async writeKey(key: string, value: string, options: DataCallOptions): Promise<number> {
    const call = this.callOf(options)
    checkSize(this.name, [{ key, value }])
    return await (await this.#backend()).apUpdate(this.#target, key, value, call)
  }

  async #backend(): Promise<ApBackend> {
    return (await this.#link.backend()).ap!
  }
}

/** A counter that loses no increment, whichever servers accept them. */
export class ApCounter extends ApDataSet {
  /** Adds an integer, which may be negative. Returns the new value as far as the answering server knows it. */
  async increment(by = 1, options: DataCallOptions = {}): Promise<number> {
    if (!Number.isSafeInteger(by)) throw invalidOption('kv', 'the increment', by, 'a safe integer')
    return await this.writeKey('', String(by), options)
  }

  async get(options: DataCallOptions = {}): Promise<number> {
    return Number(await this.readKey('', options))
  }
}

/** A set of strings and numbers. If an element is added and deleted concurrently, the addition wins. */
export class ApSet<Element extends string | number = string> extends ApDataSet {
  async add(element: Element, options: DataCallOptions = {}): Promise<void> {
    await this.writeKey(elementKey(element), 'true', options)
  }

  /** Undoes the additions that the answering server has. Returns false if it has none. */
  async delete(element: Element, options: DataCallOptions = {}): Promise<boolean> {
    return (await this.writeKey(elementKey(element), '', options)) === 1
  }

  async has(element: Element, options: DataCallOptions = {}): Promise<boolean> {
    return (await this.readKey(elementKey(element), options)) !== undefined
  }

  /** Reads all elements, in pages of 10,000. `timeoutMs` applies to each page. */
  async values(options: DataCallOptions = {}): Promise<Element[]> {
    const call = this.callOf(options)
    const elements: Element[] = []
    for (let after = ''; ; ) {
      const { records, hasMore } = await this.readRange({ prefix: '', after, limit: PAGE_RECORDS_MAX }, call)
      for (const { key } of records) elements.push(JSON.parse(key) as Element)
      if (!hasMore) return elements
      after = records.at(-1)!.key
    }
  }
}

/** A single JSON value. Of concurrent writes, the one with the latest server clock wins. */
export class ApRegister<Value = unknown> extends ApDataSet {
  readonly #format: ValueFormat<Value>

  /** @internal */
  constructor(link: Link, name: string, options: ApValueOptions<ApType, Value>) {
    super(link, name, options)
    this.#format = new ValueFormat(name, options.schema)
  }

  async get(options: DataCallOptions = {}): Promise<Value | undefined> {
    const text = await this.readKey('', options)
    return text === undefined ? undefined : await this.#format.decode('', text)
  }

  async set(value: Value, options: DataCallOptions = {}): Promise<void> {
    await this.writeKey('', await this.#format.encode('', value), options)
  }

  /** Removes the values that the answering server has; a concurrent write survives. Returns false if it has none. */
  async delete(options: DataCallOptions = {}): Promise<boolean> {
    return (await this.writeKey('', '', options)) === 1
  }
}

/** A map from strings to JSON values, in which each key is a last-writer-wins register. */
export class ApMap<Value = unknown> extends ApDataSet {
  readonly #format: ValueFormat<Value>

  /** @internal */
  constructor(link: Link, name: string, options: ApValueOptions<ApType, Value>) {
    super(link, name, options)
    this.#format = new ValueFormat(name, options.schema)
  }

  async get(key: string, options: DataCallOptions = {}): Promise<Value | undefined> {
    const text = await this.readKey(keyOf(key), options)
    return text === undefined ? undefined : await this.#format.decode(key, text)
  }

  async put(key: string, value: Value, options: DataCallOptions = {}): Promise<void> {
    await this.writeKey(keyOf(key), await this.#format.encode(key, value), options)
  }

  /** Removes the values that the answering server has; a concurrent write survives. Returns false if it has none. */
  async delete(key: string, options: DataCallOptions = {}): Promise<boolean> {
    return (await this.writeKey(keyOf(key), '', options)) === 1
  }

  async list(options: DataListOptions = {}): Promise<ApPage<Value>> {
    const call = this.callOf(options, LIST_OPTIONS)
    const { records, hasMore } = await this.readRange(rangeOf(options), call)
    const entries: ApPage<Value>['entries'] = []
    for (const { key, value } of records) entries.push({ key, value: await this.#format.decode(key, value) })
    return { entries, next: hasMore ? entries.at(-1)?.key : undefined }
  }
}

function elementKey(element: unknown): string {
  if (typeof element === 'string' || Number.isFinite(element))
    return keyOf(JSON.stringify(element), 'the element as JSON')
  throw kvError(
    'KV_VALUE_INVALID',
    `an element of a set is ${shown(element)}; allowed: a string or a finite number`,
  )
}
