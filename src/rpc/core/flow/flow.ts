/** No call may take longer, whatever its caller wrote, ms: a day. */
export const TIMEOUT_MS_MAX: number = 86_400_000

/** Messages are cut into frames of this size, so that others come between them. */
export const FRAGMENT_BYTES: number = 64 * 1024

/** Credit of a stream when it is opened, bytes. An upload has it only once the server grants it. */
export const STREAM_WINDOW_BYTES: number = 256 * 1024

/** What each DATA frame costs beyond its bytes: a message of one byte takes memory, too. */
export const FRAME_COST_BYTES = 64

/** No message costs a stream more: credit is returned by half windows, so that this much always comes back. */
export const STREAM_COST_MAX: number = STREAM_WINDOW_BYTES / 2

const CONNECTION_WINDOW_MIN: number = 1024 * 1024

/**
 * Credit of all streams of a connection together, and as much again for requests and results that are not whole yet:
 * four of the longest messages that the receiver takes.
 */
export function connectionWindowBytes(receiverMaxFrameBytes: number): number {
  return Math.max(CONNECTION_WINDOW_MIN, 4 * receiverMaxFrameBytes)
}

/** What a message costs the connection: the frames that `SendQueue` cuts it into. */
export function messageCost(bytes: number): number {
  return bytes + FRAME_COST_BYTES * Math.max(1, Math.ceil(bytes / FRAGMENT_BYTES))
}

/** What a message that cost the connection so much costs its stream. */
export function streamCost(cost: number): number {
  return Math.min(cost, STREAM_COST_MAX)
}
