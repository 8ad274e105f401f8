import type { Entry } from '../../../src/protocols/consensus/index.ts'
import { below, pick, type RandomSource } from '../../simulator/index.ts'
import type { LogMachine } from './log-machine.ts'

/** An operation on a map of strings. `cas` writes only if the key has the given version; 0 means absent. */
export type MapOperation =
  | { readonly f: 'get'; readonly key: string }
  | { readonly f: 'delete'; readonly key: string }
  | { readonly f: 'put'; readonly key: string; readonly value: string }
  | { readonly f: 'cas'; readonly key: string; readonly value: string; readonly version: number }

export type MapCommand = Exclude<MapOperation, { f: 'get' }>

/** Immutable, so a snapshot is just a reference. */
export type MapState = Readonly<Record<string, readonly [value: string, version: number]>>

const EMPTY_MAP: MapState = {}

/** The map as the state machine of a log. */
export class MapMachine implements LogMachine {
  state: MapState = EMPTY_MAP

  apply(entry: Entry): unknown {
    const [state, result] = applyCommand(this.state, entry)
    this.state = state
    return result
  }

  restore(state: unknown): void {
    this.state = state as MapState
  }

  read(key: string): unknown {
    return this.state[key] ?? null
  }

  copy(): MapMachine {
    const copy = new MapMachine()
    copy.state = this.state
    return copy
  }
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** Cache of decoded commands; all nodes share the same byte arrays. */
const decoded = new WeakMap<Uint8Array, MapCommand>()

export function encodeCommand(command: MapCommand): Uint8Array {
  return encoder.encode(JSON.stringify(command))
}

function decodeCommand(data: Uint8Array): MapCommand {
  const known = decoded.get(data)
  if (known) return known
  const command = JSON.parse(decoder.decode(data)) as MapCommand
  decoded.set(data, command)
  return command
}

/** Returns the new map and the proposer's result. Versions are entry indices, so they increase. */
function applyCommand(state: MapState, { data, index }: Entry): [MapState, unknown] {
  const command = decodeCommand(data)
  const { key } = command
  const present = state[key]
  switch (command.f) {
    case 'put':
      return [{ ...state, [key]: [command.value, index] }, index]
    case 'cas':
      if ((present?.[1] ?? 0) !== command.version) return [state, null]
      return [{ ...state, [key]: [command.value, index] }, index]
    case 'delete':
      return [
        Object.fromEntries(Object.entries(state).filter(([other]) => other !== key)),
        present !== undefined,
      ]
  }
}

const KEYS = ['a', 'b', 'c']

/** Values are unique, so that a history shows which write each read saw. */
export function randomMapOperation(random: RandomSource, number: number): MapOperation {
  const key = pick(random, KEYS)
  const value = `v${number}`
  const f = pick(random, ['get', 'get', 'put', 'put', 'cas', 'delete'] as const)
  if (f === 'put') return { f, key, value }
  return f === 'cas' ? { f, key, value, version: below(random, 30) } : { f, key }
}
