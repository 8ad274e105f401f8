import { type AnyFrame, type FrameCodec, type FrameTable, frameCodec } from '../../platform/bytes/index.ts'
import { choiceAt, decodeList, encodeList, readString, writeString } from './fields.ts'

const OPERATION_TYPES = ['put', 'delete', 'check'] as const

/** One operation of an atomic write. */
export interface WriteOperation {
  readonly type: (typeof OPERATION_TYPES)[number]
  readonly key: string
  /** The version that the key must have; 0 means absent. */
  readonly ifVersion: number | undefined
  /** JSON text. Empty unless `type` is `put`. */
  readonly value: string
  /** 0 means no TTL. */
  readonly ttlMs: number
}

/** The result of an atomic write. */
export interface WriteResult {
  /** Index of the first operation whose condition failed. Undefined if the write was applied. */
  readonly failed: number | undefined
  /** The version of the write, or the current version of the key whose condition failed. */
  readonly version: number
  /** Number of keys that were written or deleted. */
  readonly changed: number
}

/** The commands in the log of the CP data sets. `ticket` routes the result to the waiting request. */
export interface CpCommands {
  readonly write: { readonly ticket: number; readonly set: string; readonly operations: Uint8Array }
  /** Reserves a name for an AP data set. `kind` is an index into `DATA_KINDS`. */
  readonly declare: { readonly ticket: number; readonly set: string; readonly kind: number }
  /** Carries only the replicated time of its entry, so that keys expire while no client writes. */
  readonly clock: { readonly ticket: number }
  /** Sets the version after which the first write counts. Has no effect once there is a version. */
  readonly begin: { readonly ticket: number; readonly version: number }
}

export type CpCommand = AnyFrame<CpCommands>

const CP_COMMANDS: FrameTable<CpCommands> = {
  write: { number: 1, fields: { ticket: 'counter', set: 'text', operations: 'rest' } },
  declare: { number: 2, fields: { ticket: 'counter', set: 'text', kind: 'uint8' } },
  clock: { number: 3, fields: { ticket: 'counter' } },
  begin: { number: 4, fields: { ticket: 'counter', version: 'counter' } },
}

export const cpCommandCodec: FrameCodec<CpCommands> = frameCodec(CP_COMMANDS)

export function encodeOperations(operations: readonly WriteOperation[]): Uint8Array {
  return encodeList(operations, (writer, { type, key, ifVersion, value, ttlMs }) => {
    writer.uint8(OPERATION_TYPES.indexOf(type))
    writeString(writer, key)
    writer.boolean(ifVersion !== undefined)
    if (ifVersion !== undefined) writer.varint(ifVersion)
    writeString(writer, value)
    writer.varint(ttlMs)
  })
}

/** Throws `BYTES_…`. */
export function decodeOperations(bytes: Uint8Array): WriteOperation[] {
  return decodeList(bytes, (reader) => ({
    type: choiceAt(OPERATION_TYPES, reader.uint8()),
    key: readString(reader),
    ifVersion: reader.boolean() ? reader.varint() : undefined,
    value: readString(reader),
    ttlMs: reader.varint(),
  }))
}
