/** A peer that has been the only sender for this long, one request at a time, is assumed to continue that way. */
const SOLE_MS = 50
/** A write followed by a read, as a lock client sends them, counts as one request. */
const FRAMES_MAX = 2

let speaker: object | undefined
let sinceMs = 0

/** Records input from a peer of this thread. */
export function recordInput(peer: object, frames: number, nowMs: number): void {
  if (speaker === peer && frames <= FRAMES_MAX) return
  speaker = peer
  sinceMs = nowMs
}

/** Records that a peer's connection has closed. */
export function forgetPeer(peer: object): void {
  if (speaker === peer) speaker = undefined
}

/**
 * True if this thread has a single active peer that waits for each answer. Blocking the thread then delays no other
 * peer.
 */
export function hasSolePeer(nowMs: number): boolean {
  return speaker !== undefined && nowMs - sinceMs >= SOLE_MS
}
