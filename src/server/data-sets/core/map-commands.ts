import {
  type AnyFrame,
  type ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../../platform/bytes/index.ts'
import { readCommands } from './command-entry.ts'

/**
 * The commands in the map's log. `ticket` routes the result to the waiting request. `expected` applies if `ifVersion`
 * is 1.
 */
export interface MapCommands {
  readonly put: MapCondition & { readonly value: Uint8Array }
  readonly delete: MapCondition
}

interface MapCondition {
  readonly ticket: number
  readonly ifVersion: number
  readonly expected: number
  readonly key: string
}

export type MapCommand = AnyFrame<MapCommands>
export type MapCommandOf<Type extends keyof MapCommands> = FrameOf<MapCommands, Type>

export const MAP_COMMANDS: FrameTable<MapCommands> = {
  put: {
    number: 1,
    fields: { ticket: 'counter', ifVersion: 'uint8', expected: 'counter', key: 'text', value: 'rest' },
  },
  delete: {
    number: 2,
    fields: { ticket: 'counter', ifVersion: 'uint8', expected: 'counter', key: 'text' },
  },
}

const codec = frameCodec(MAP_COMMANDS)

/** Appends a command to an entry. An entry holds any number of commands, which are applied in order. */
export function writeMapCommand(writer: ByteWriter, command: MapCommand): void {
  codec.write(writer, command)
}

/** Calls `take` for each command of an entry, and `ignored` for a malformed one. */
export function readMapCommands(
  entry: Uint8Array,
  take: (command: MapCommand) => void,
  ignored: (reason: string) => void,
): void {
  readCommands(codec, entry, take, ignored)
}
