/** Whoever has spoken alone for so long, waiting for each answer, is taken to go on like that. */
const SOLE_MS = 50
/** A write and a look at what came of it, as whoever takes a lock sends them, are one question. */
const FRAMES_MAX = 2

let speaker: object | undefined
let sinceMs = 0

/** Something came from a peer of this thread. */
export function spoke(peer: object, frames: number, nowMs: number): void {
  if (speaker === peer && frames <= FRAMES_MAX) return
  speaker = peer
  sinceMs = nowMs
}

/** It will not speak again. */
export function fellSilent(peer: object): void {
  if (speaker === peer) speaker = undefined
}

/** Whether this thread has one peer to listen to, which waits for each answer: then nobody else waits while the thread does. */
export function hasSolePeer(nowMs: number): boolean {
  return speaker !== undefined && nowMs - sinceMs >= SOLE_MS
}
