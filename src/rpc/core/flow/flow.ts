/** Maximum call timeout, in ms (one day). Larger values from a peer are capped. */
export const TIMEOUT_MS_MAX: number = 86_400_000

/** Fragment size. Large messages are split so that other calls can interleave. */
export const FRAGMENT_BYTES: number = 64 * 1024

/** Flow-control window of a stream, in bytes. An upload starts at 0 until the server grants it. */
export const STREAM_WINDOW_BYTES: number = 256 * 1024

/** Credit charged for each DATA frame on top of its payload, because even a one-byte message takes memory. */
export const FRAME_COST_BYTES = 64

/**
 * Maximum that one message is charged to its stream. Credit returns in half windows, so this much always becomes
 * available.
 */
export const STREAM_COST_MAX: number = STREAM_WINDOW_BYTES / 2

const CONNECTION_WINDOW_MIN: number = 1024 * 1024

/**
 * Returns the connection window: four of the receiver's largest messages. All streams share it, and incomplete requests
 * and results have a second window of the same size.
 */
export function connectionWindowBytes(receiverMaxFrameBytes: number): number {
  return Math.max(CONNECTION_WINDOW_MIN, 4 * receiverMaxFrameBytes)
}

/** Returns the connection credit that a message needs, including the frames that `SendQueue` splits it into. */
export function messageCost(bytes: number): number {
  return bytes + FRAME_COST_BYTES * Math.max(1, Math.ceil(bytes / FRAGMENT_BYTES))
}

/** Returns the stream credit that a message with this connection cost needs. */
export function streamCost(cost: number): number {
  return Math.min(cost, STREAM_COST_MAX)
}
