import { type FenbuError, optionError, TIMER_MS_MAX, wholeNumberOption } from '../../base/index.ts'

/** Bounds of what peers can make a server do; above them calls are refused before they are decoded. */
export interface ServerLimits {
  /** Handlers at once for one connection. Default 1 024. */
  readonly maxInFlight?: number
  /** Handlers at once in this process. Default 10 000. */
  readonly maxInFlightTotal?: number
  /**
   * Arguments of calls that have not ended, all together, inflated, bytes. Default 64 MiB, or 16 times `maxFrameBytes`
   * if that is more; one connection may hold half of it, so that it is 4 times `maxFrameBytes` at least. Decoded, they
   * may take several times as much.
   */
  readonly maxArgumentBytesTotal?: number
  /**
   * Messages that came in pieces and are not whole, those of streams that nobody has read, and those that callers have
   * not taken, each of the three kinds of all connections together, bytes. Default 256 MiB, or 64 times
   * `maxFrameBytes` if that is more; 4 times that at least. Above it the connection that has held some for longest
   * without getting on with any is closed.
   */
  readonly maxMessageBytesTotal?: number
  /** Longest frame in either direction, bytes. Default 4 MiB. */
  readonly maxFrameBytes?: number
  /**
   * Time that a stream waits for its consumer to take messages before it is ended with `RPC_STREAM_STALLED`, ms.
   * Default 60 000. Too small ends streams of slow consumers, too large keeps handlers of those that are gone.
   */
  readonly streamStallMs?: number
}

export type ResolvedServerLimits = Required<ServerLimits>

export const SERVER_LIMITS: ResolvedServerLimits = {
  maxInFlight: 1024,
  maxInFlightTotal: 10_000,
  maxArgumentBytesTotal: 64 * 1024 * 1024,
  maxMessageBytesTotal: 256 * 1024 * 1024,
  maxFrameBytes: 4 * 1024 * 1024,
  streamStallMs: 60_000,
}

/** Of bytes of all connections, for each byte of `maxFrameBytes`, as their defaults have it. */
const PER_FRAME_BYTE = { maxArgumentBytesTotal: 16, maxMessageBytesTotal: 64 } as const

/** Below it, half of such a total, which is what one connection may hold of it, has no room for two of the longest frames. */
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
    `${where}: ${name} is ${bytes}, and maxFrameBytes ${maxFrameBytes}: the longest calls would be refused for ever; raise ${name} to ${PER_FRAME_BYTE_MIN * maxFrameBytes} at least, or lower maxFrameBytes to ${Math.floor(bytes / PER_FRAME_BYTE_MIN)}`,
  )
}
