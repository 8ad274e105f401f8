import { type FenbuError, optionError, TIMER_MS_MAX, wholeNumberOption } from '../../platform/base/index.ts'

/** Limits on the resources that clients can use on a server. Calls above them are rejected before they are decoded. */
export interface ServerLimits {
  /** Maximum number of concurrent calls on one connection, including open streams. Further calls wait in the client. Default 1,024. */
  readonly maxInFlight?: number
  /** Maximum number of concurrent calls on the server. Default 10,000. */
  readonly maxInFlightTotal?: number
  /**
   * Maximum total size of the encoded, uncompressed arguments of calls in flight, in bytes. Decoded values may take
   * several times as much. Default 64 MiB, or 16 times `maxFrameBytes` if that is more. One connection may use half, so
   * it must be at least 4 times `maxFrameBytes`.
   */
  readonly maxArgumentBytesTotal?: number
  /**
   * Memory budget for buffered messages over all connections, in bytes. It applies separately to incoming messages
   * (incomplete or unread) and outgoing ones (not yet read by the client). Default 256 MiB, or 64 times `maxFrameBytes`
   * if that is more; at least 4 times `maxFrameBytes`. Above it, the connection that has gone longest without progress
   * is closed.
   */
  readonly maxMessageBytesTotal?: number
  /** Maximum message size in either direction, in bytes. Default 4 MiB. */
  readonly maxFrameBytes?: number
  /**
   * Time that a stream waits for its consumer before it fails with `RPC_STREAM_STALLED`, in ms. Default 60,000.
   * Consumers report progress once a second. If it is too short, slow consumers lose their streams; if too long,
   * handlers of dead consumers keep running.
   */
  readonly streamStallMs?: number
}

export type ResolvedServerLimits = Required<ServerLimits>

/** Default values of `ServerLimits`. */
export const SERVER_LIMITS: ResolvedServerLimits = {
  maxInFlight: 1024,
  maxInFlightTotal: 10_000,
  maxArgumentBytesTotal: 64 * 1024 * 1024,
  maxMessageBytesTotal: 256 * 1024 * 1024,
  maxFrameBytes: 4 * 1024 * 1024,
  streamStallMs: 60_000,
}

/** Minimum default of each total, as a multiple of `maxFrameBytes`. */
const PER_FRAME_BYTE = { maxArgumentBytesTotal: 16, maxMessageBytesTotal: 64 } as const

/** One connection may use half of a total, and that half must hold two of the largest messages. */
const PER_FRAME_BYTE_MIN = 4

type Total = keyof typeof PER_FRAME_BYTE

/** Throws `OPTION_INVALID`. */
export function resolveServerLimits(where: string, limits: ServerLimits): ResolvedServerLimits {
  const number = (name: keyof ServerLimits, min: number, max: number): number =>
    wholeNumberOption(where, name, limits[name], SERVER_LIMITS[name], min, max)
  const maxFrameBytes = number('maxFrameBytes', 1024, 1024 * 1024 * 1024)
  const total = (name: Total): number => {
    const grown = Math.max(SERVER_LIMITS[name], PER_FRAME_BYTE[name] * maxFrameBytes)
    const bytes = wholeNumberOption(where, name, limits[name], grown, 1024, Number.MAX_SAFE_INTEGER)
    if (bytes < PER_FRAME_BYTE_MIN * maxFrameBytes) throw tooSmall(where, name, bytes, maxFrameBytes)
    return bytes
  }
  return {
    maxInFlight: number('maxInFlight', 1, 1_000_000),
    maxInFlightTotal: number('maxInFlightTotal', 1, 10_000_000),
    maxArgumentBytesTotal: total('maxArgumentBytesTotal'),
    maxMessageBytesTotal: total('maxMessageBytesTotal'),
    maxFrameBytes,
    streamStallMs: number('streamStallMs', 1, TIMER_MS_MAX),
  }
}

function tooSmall(where: string, name: Total, bytes: number, maxFrameBytes: number): FenbuError {
  return optionError(
    'OPTION_INVALID',
    `${where}: ${name} is ${bytes}, and maxFrameBytes ${maxFrameBytes}: the largest calls would always be rejected; raise ${name} to ${PER_FRAME_BYTE_MIN * maxFrameBytes} at least, or lower maxFrameBytes to ${Math.floor(bytes / PER_FRAME_BYTE_MIN)}`,
  )
}
