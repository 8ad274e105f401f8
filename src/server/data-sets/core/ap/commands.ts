import { type ByteWriter, bytesError, type FrameTable, frameCodec } from '../../../../platform/bytes/index.ts'
import {
  AP_TYPES,
  type ApType,
  choiceAt,
  type Dot,
  decodeDots,
  decodeList,
  encodeDots,
  encodeList,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import { readCommands } from '../command-entry.ts'
import { type ApEntry, readEntry, writeEntry } from './entry.ts'

/** A client's write. The machine assigns its dot and context when it applies it. */
export interface ApUpdate {
  readonly type: 'update'
  /** The id of the replica that accepts it. */
  readonly replica: string
  readonly set: string
  readonly crdt: ApType
  readonly key: string
  /** JSON text; for a counter, the increment. Empty for a deletion. */
  readonly value: string
  readonly wallMs: number
  readonly convergeMs: number
}

/** A change that anti-entropy makes. The fields are applied in this order. */
export interface ApMerge {
  readonly type: 'merge'
  /** Joined into the replica's `purged` vector. */
  readonly purged: VersionVector
  readonly entries: readonly ApEntry[]
  /** Entries to remove: tombstones that every member has, or values whose tombstones were purged elsewhere. */
  readonly removals: readonly Dot[]
  /** Joined into the replica's vector. */
  readonly vector: VersionVector
}

/** A command in a replica's own log. */
export type ApCommand = ApUpdate | ApMerge

interface ApFrames {
  readonly update: Omit<ApUpdate, 'type' | 'crdt'> & { readonly ticket: number; readonly crdt: number }
  readonly merge: { readonly [Field in Exclude<keyof ApMerge, 'type'>]: Uint8Array } & {
    readonly ticket: number
  }
}

const AP_COMMANDS: FrameTable<ApFrames> = {
  update: {
    number: 1,
    fields: {
      ticket: 'counter',
      replica: 'text',
      set: 'text',
      crdt: 'uint8',
      key: 'text',
      value: 'text',
      wallMs: 'counter',
      convergeMs: 'counter',
    },
  },
  merge: {
    number: 2,
    fields: { ticket: 'counter', purged: 'bytes', entries: 'bytes', removals: 'bytes', vector: 'rest' },
  },
}

const codec = frameCodec(AP_COMMANDS)

/** Appends a command to a log entry. `ticket` routes the result to the caller. */
export function writeApCommand(writer: ByteWriter, ticket: number, command: ApCommand): void {
  if (command.type === 'update') {
    const wallMs = Math.max(0, Math.floor(command.wallMs))
    codec.write(writer, { ...command, ticket, crdt: AP_TYPES.indexOf(command.crdt), wallMs })
  } else
    codec.write(writer, {
      type: 'merge',
      ticket,
      purged: encodeDots(command.purged),
      entries: encodeList(command.entries, writeEntry),
      removals: encodeDots(command.removals),
      vector: encodeDots(command.vector),
    })
}

/**
 * Calls `take` for each command of a log entry. Throws for a malformed one: only this server writes its log, and
 * skipping a write would give its dot to another.
 */
export function readApCommands(entry: Uint8Array, take: (ticket: number, command: ApCommand) => void): void {
  readCommands(
    codec,
    entry,
    (frame) =>
      take(
        frame.ticket,
        frame.type === 'update'
          ? { ...frame, crdt: choiceAt(AP_TYPES, frame.crdt) }
          : {
              type: 'merge',
              purged: decodeDots(frame.purged),
              entries: decodeList(frame.entries, readEntry),
              removals: decodeDots(frame.removals),
              vector: decodeDots(frame.vector),
            },
      ),
    (reason) => {
      throw bytesError('BYTES_INVALID', `the log of the AP data sets has an unreadable command: ${reason}`)
    },
  )
}
