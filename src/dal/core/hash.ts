// The mapping of keys to buckets and of buckets to sources. Stored rows depend on it, so it must never change:
// docs/internals/dal.md specifies it.

export const BUCKETS = 1024

/** The bucket of a key in canonical form: MurmurHash3 (x86, 32 bits, seed 0) of its UTF-8 bytes, modulo 1024. */
export function bucketOf(key: string): number {
  return murmur3(utf8Of(key)) % BUCKETS
}

/** For each bucket, the index of its source. A source that is added takes buckets from the others; no other bucket moves. */
export function bucketOwners(sources: number): readonly number[] {
  const owned = [Array.from({ length: BUCKETS }, (_, bucket) => bucket)]
  while (owned.length < sources) {
    const taken: number[] = []
    while (taken.length < Math.floor(BUCKETS / (owned.length + 1)))
      taken.push(owned.reduce((longest, list) => (list.length > longest.length ? list : longest)).pop()!)
    owned.push(taken.sort((a, b) => a - b))
  }
  const owners = new Array<number>(BUCKETS)
  for (const [source, buckets] of owned.entries()) for (const bucket of buckets) owners[bucket] = source
  return owners
}

/** Several times faster than `TextEncoder` for the short texts that keys are. */
function utf8Of(text: string): readonly number[] {
  const bytes: number[] = []
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code >= 0x80) return [...new TextEncoder().encode(text)]
    bytes.push(code)
  }
  return bytes
}

function murmur3(bytes: readonly number[]): number {
  let hash = 0
  for (let at = 0; at < bytes.length; at += 4) {
    let block = 0
    for (let index = Math.min(at + 4, bytes.length) - 1; index >= at; index--)
      block = (block << 8) | bytes[index]!
    hash ^= Math.imul(rotateLeft(Math.imul(block, 0xcc9e2d51), 15), 0x1b873593)
    if (at + 4 <= bytes.length) hash = (Math.imul(rotateLeft(hash, 13), 5) + 0xe6546b64) | 0
  }
  hash ^= bytes.length
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}
