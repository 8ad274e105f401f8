import type { NodeId } from '../members.ts'

/**
 * A randomized election timeout between `electionTimeoutMs` and twice that, to avoid split votes (Raft thesis §3.4). It
 * is a hash of the arguments: different for each term and attempt, and reproducible from the seed.
 */
export function randomizedTimeoutMs(
  electionTimeoutMs: number,
  seed: number,
  id: NodeId,
  term: number,
  attempt: number,
): number {
  let hash = mixed(seed | 0, Math.floor(seed / 2 ** 32))
  for (let i = 0; i < id.length; i++) hash = mixed(hash, id.charCodeAt(i))
  hash = mixed(mixed(hash, term | 0), attempt)
  return electionTimeoutMs + Math.floor((hash / 2 ** 32) * electionTimeoutMs)
}

/** A round of MurmurHash3 and its finalizer. */
function mixed(hash: number, value: number): number {
  let h = hash ^ Math.imul(value, 0xcc9e2d51)
  h = Math.imul((h << 13) | (h >>> 19), 5) + 0xe6546b64
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}
