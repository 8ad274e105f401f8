import { errorMessage } from '../../platform/base/index.ts'
import {
  type AnyFrame,
  type ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../platform/bytes/index.ts'
import { kvError } from './errors.ts'

/**
 * The consistency levels of a read.
 * - `local`: the server's current state, at once.
 * - `sequential`: no older than anything that this client has seen on any server.
 * - `linearizable`: includes every write that was acknowledged before the read began.
 */
export const CONSISTENCIES = ['local', 'sequential', 'linearizable'] as const
export type Consistency = (typeof CONSISTENCIES)[number]

/** The frames between clients and servers of the map. Each request is answered once, in any order. */
export interface MapFrames {
  /** `seen` is the highest `applied` that this client has received. `consistency` is an index into `CONSISTENCIES`. */
  readonly get: {
    readonly id: number
    readonly seen: number
    readonly consistency: number
    readonly key: string
  }
  readonly put: Change & { readonly value: Uint8Array }
  readonly delete: Change
  /** `version` is 0, and `value` empty, for a missing key. `applied` is the server's applied index. */
  readonly value: {
    readonly id: number
    readonly applied: number
    readonly version: number
    readonly value: Uint8Array
  }
  /** `done` is 0 if the condition failed; `version` is then the current one. */
  readonly changed: {
    readonly id: number
    readonly applied: number
    readonly done: number
    readonly version: number
  }
  readonly failed: {
    readonly id: number
    readonly code: string
    readonly outcome: string
    readonly message: string
  }
}

interface Change {
  readonly id: number
  readonly ifVersion: number
  readonly expected: number
  readonly key: string
}

export type MapFrame = AnyFrame<MapFrames>
export type MapFrameOf<Type extends keyof MapFrames> = FrameOf<MapFrames, Type>

export const MAP_FRAMES: FrameTable<MapFrames> = {
  get: { number: 1, fields: { id: 'counter', seen: 'counter', consistency: 'uint8', key: 'text' } },
  put: {
    number: 2,
    fields: { id: 'counter', ifVersion: 'uint8', expected: 'counter', key: 'text', value: 'rest' },
  },
  delete: { number: 3, fields: { id: 'counter', ifVersion: 'uint8', expected: 'counter', key: 'text' } },
  value: { number: 4, fields: { id: 'counter', applied: 'counter', version: 'counter', value: 'rest' } },
  changed: { number: 5, fields: { id: 'counter', applied: 'counter', done: 'uint8', version: 'counter' } },
  failed: { number: 6, fields: { id: 'counter', code: 'text', outcome: 'text', message: 'text' } },
}

const codec = frameCodec(MAP_FRAMES)

export function writeMapFrame(writer: ByteWriter, frame: MapFrame): void {
  codec.write(writer, frame)
}

/** Reads the frame in [start, end); its bytes share memory. Throws `KV_PROTOCOL_VIOLATION`. */
export function readMapFrame(bytes: Uint8Array, start: number, end: number): MapFrame {
  try {
    return codec.read(bytes, start, end)
  } catch (cause) {
    const why = errorMessage(cause)
    throw kvError('KV_PROTOCOL_VIOLATION', `malformed map frame: ${why}`, { cause })
  }
}

/** The result of a write. `version` is the new version, or the current one (0 for a missing key) if `done` is false. */
export interface MapResult {
  readonly done: boolean
  readonly version: number
}
