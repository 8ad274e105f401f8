import { errorMessage } from '../../platform/base/index.ts'
import {
  type AnyFrame,
  type ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../platform/bytes/index.ts'
import { kvError } from './errors.ts'
import { choiceAt } from './fields.ts'
import type { ReadLevel } from './read-level.ts'

/** The frames between clients and servers of data sets. Each request is answered once, in any order. */
export interface DataFrames {
  /** The first request. `credentials` is `user:password`, or empty. Answered by `ok`. */
  readonly hello: Identified & { readonly credentials: string }
  /** Answered by `ok` at once. */
  readonly ping: Identified
  /** Reads of a CP data set, answered by `page`. */
  readonly get: CpRead & { readonly key: string }
  readonly list: CpRead & Range
  /** Waits up to two seconds for changes. Answered by `page`. */
  readonly changes: OfSet & { readonly prefix: string; readonly afterVersion: number }
  /** Answered by `written`. */
  readonly write: OfSet & { readonly operations: Uint8Array }
  /** Reads of an AP data set, answered by `page`. */
  readonly apGet: ApRequest & { readonly key: string }
  readonly apList: ApRequest & Range
  /** Answered by `updated`. */
  readonly apUpdate: ApRequest & { readonly convergeMs: number; readonly key: string; readonly value: string }
  /** Answered by `report`. */
  readonly apStatus: ApRequest

  readonly ok: Identified
  readonly page: Identified & {
    readonly version: number
    readonly hasMore: number
    readonly records: Uint8Array
  }
  /** `failed` is 0, or the position from 1 of the operation whose condition failed. `latest` is the server's version. */
  readonly written: Identified & {
    readonly latest: number
    readonly version: number
    readonly failed: number
    readonly changed: number
  }
  /** `value` is a decimal integer. */
  readonly updated: Identified & { readonly value: string; readonly dots: Uint8Array }
  /**
   * `json` is an `ApReport`. With id 0 it is a `ServerReport`, which a server sends unasked before the first page of a
   * connection. Clients that do not know it ignore an answer to no request.
   */
  readonly report: Identified & { readonly json: string }
  /**
   * With id 0 it is the last frame of a server that shuts down, and answers every request that has no answer yet. Clients
   * that do not know it ignore it, and take the outcome of those requests for unknown.
   */
  readonly failed: Identified & { readonly code: string; readonly outcome: string; readonly message: string }
}

interface Identified {
  readonly id: number
}

interface OfSet extends Identified {
  readonly set: string
}

interface CpRead extends OfSet {
  /** Index into `READ_LEVELS`. */
  readonly level: number
  readonly maxStalenessMs: number
  /** The highest version that the client has seen. */
  readonly seen: number
}

interface ApRequest extends OfSet {
  /** Index into `AP_TYPES`. */
  readonly crdt: number
  /** The dots that the server must have before it executes the request. */
  readonly required: Uint8Array
}

interface Range {
  readonly prefix: string
  readonly after: string
  readonly limit: number
}

/** The identity of a server's data. A restore or a start with empty directories changes it. */
export interface ServerReport {
  readonly clusterId: string
}

/** One server's view of an AP data set. */
export interface ApReport {
  readonly discardedWrites: number
  readonly tombstones: number
  /** The other members, each with the time since it and this server last had each other's writes. */
  readonly members: readonly {
    readonly id: string
    readonly address: string
    readonly lagMs: number
    /** False until the first complete exchange since this server started. */
    readonly hasConverged: boolean
  }[]
}

export type DataFrame = AnyFrame<DataFrames>
export type DataFrameOf<Type extends keyof DataFrames> = FrameOf<DataFrames, Type>

const OF_SET = { id: 'counter', set: 'text' } as const
const CP_READ = { ...OF_SET, level: 'uint8', maxStalenessMs: 'counter', seen: 'counter' } as const
const AP_REQUEST = { ...OF_SET, crdt: 'uint8', required: 'bytes' } as const
const RANGE = { prefix: 'text', after: 'text', limit: 'counter' } as const

export const DATA_FRAMES: FrameTable<DataFrames> = {
  hello: { number: 1, fields: { id: 'counter', credentials: 'text' } },
  ping: { number: 2, fields: { id: 'counter' } },
  get: { number: 3, fields: { ...CP_READ, key: 'text' } },
  list: { number: 4, fields: { ...CP_READ, ...RANGE } },
  changes: { number: 5, fields: { ...OF_SET, prefix: 'text', afterVersion: 'counter' } },
  write: { number: 6, fields: { ...OF_SET, operations: 'rest' } },
  apGet: { number: 7, fields: { ...AP_REQUEST, key: 'text' } },
  apList: { number: 8, fields: { ...AP_REQUEST, ...RANGE } },
  apUpdate: { number: 9, fields: { ...AP_REQUEST, convergeMs: 'counter', key: 'text', value: 'text' } },
  apStatus: { number: 10, fields: AP_REQUEST },
  ok: { number: 64, fields: { id: 'counter' } },
  page: { number: 65, fields: { id: 'counter', version: 'counter', hasMore: 'uint8', records: 'rest' } },
  written: {
    number: 66,
    fields: { id: 'counter', latest: 'counter', version: 'counter', failed: 'uint8', changed: 'uint8' },
  },
  updated: { number: 67, fields: { id: 'counter', value: 'text', dots: 'rest' } },
  report: { number: 68, fields: { id: 'counter', json: 'text' } },
  failed: { number: 69, fields: { id: 'counter', code: 'text', outcome: 'text', message: 'text' } },
}

const codec = frameCodec(DATA_FRAMES)

export function writeDataFrame(writer: ByteWriter, frame: DataFrame): void {
  codec.write(writer, frame)
}

/** Reads the frame in [start, end); its bytes share memory. Throws `KV_PROTOCOL_VIOLATION`. */
export function readDataFrame(bytes: Uint8Array, start: number, end: number): DataFrame {
  try {
    return codec.read(bytes, start, end)
  } catch (cause) {
    const why = errorMessage(cause)
    throw kvError('KV_PROTOCOL_VIOLATION', `malformed data set frame: ${why}`, { cause })
  }
}

const READ_LEVELS = ['local', 'sequential', 'linearizable', 'bounded'] as const

type LevelFields = Pick<CpRead, 'level' | 'maxStalenessMs'>

export function levelFields(level: ReadLevel): LevelFields {
  return typeof level === 'object'
    ? { level: READ_LEVELS.indexOf('bounded'), maxStalenessMs: level.maxStalenessMs }
    : { level: READ_LEVELS.indexOf(level), maxStalenessMs: 0 }
}

export function levelOf({ level, maxStalenessMs }: LevelFields): ReadLevel {
  const name = choiceAt(READ_LEVELS, level)
  return name === 'bounded' ? { maxStalenessMs } : name
}
