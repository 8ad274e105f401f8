import {
  type AnyFrame,
  ByteReader,
  type ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../bytes/index.ts'

/** Longest key, in bytes of UTF-8. */
export const KEY_BYTES_MAX = 1024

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
const LENGTH_BYTES = 4

/** Appends a command to an entry. An entry holds any number of commands, which are applied in order. */
export function writeMapCommand(writer: ByteWriter, command: MapCommand): void {
  codec.write(writer, command)
}

/**
 * Calls `take` for each command of an entry; the commands share its memory. A malformed command is reported to
 * `ignored` and ends the entry, identically on every node.
 */
export function readMapCommands(
  entry: Uint8Array,
  take: (command: MapCommand) => void,
  ignored: (reason: string) => void,
): void {
  for (let at = 0; at < entry.length; ) {
    let command: MapCommand | undefined
    try {
      const end = at + LENGTH_BYTES + new ByteReader(entry, at).uint32()
      command = codec.read(entry, at, Math.min(end, entry.length))
      at = end
    } catch (error) {
      ignored(error instanceof Error ? error.message : String(error))
      return
    }
    take(command)
  }
}
