/** Up to this many keys are cheap even if they all collide. */
const HARMLESS_KEYS = 512
/** Random keys stay far below this: about a dozen per bucket among a million. */
const BUCKET_KEYS_MAX = 64

/**
 * Detects hash flooding: numbers or bigints chosen so that building a Map or Set takes quadratic time. 30,000 such keys
 * (150 KB on the wire) cost seconds. V8 seeds its string hash, but hashes numbers with a public function
 * (`ComputeUnseededHash`, `ComputeLongHash`), and only the low 64 bits of a bigint. On an engine with another hash the
 * check is unnecessary but harmless. Every `step`th value is a key.
 */
export function keysCollide(values: readonly unknown[], step: number): boolean {
  const count = values.length / step
  if (count <= HARMLESS_KEYS) return false
  const mask = 2 ** Math.floor(Math.log2(count)) - 1
  const buckets = new Uint8Array(mask + 1)
  for (let i = 0; i < values.length; i += step) {
    const key = values[i]
    if (typeof key !== 'number' && typeof key !== 'bigint') continue
    if (++buckets[hashOf(key) & mask]! > BUCKET_KEYS_MAX) return true
  }
  return false
}

const DOUBLE = new DataView(new ArrayBuffer(8))

function hashOf(key: number | bigint): number {
  if (typeof key === 'bigint')
    return longHash(Number(BigInt.asUintN(32, key >> 32n)), Number(BigInt.asUintN(32, key)))
  if ((key | 0) === key) return int32Hash(key)
  DOUBLE.setFloat64(0, key)
  return longHash(DOUBLE.getUint32(0), DOUBLE.getUint32(4))
}

function int32Hash(key: number): number {
  let hash = ~key + (key << 15)
  hash ^= hash >>> 12
  hash = (hash + (hash << 2)) | 0
  hash ^= hash >>> 4
  hash = Math.imul(hash, 2057)
  return hash ^ (hash >>> 16)
}

/** Hashes a 64-bit value given as two halves. */
function longHash(high: number, low: number): number {
  // ~h + (h << 18)
  let a = (high << 18) | (low >>> 14)
  let b = low << 18
  let sum = (b >>> 0) + (~low >>> 0)
  a = (a + ~high + (sum > 0xffff_ffff ? 1 : 0)) | 0
  b = sum | 0
  // h ^ (h >>> 31)
  b ^= (a << 1) | (b >>> 31)
  a ^= a >>> 31
  // h * 21
  const product = (b >>> 0) * 21
  a = (Math.imul(a, 21) + Math.floor(product / 0x1_0000_0000)) | 0
  b = product | 0
  // h ^ (h >>> 11)
  b ^= (a << 21) | (b >>> 11)
  a ^= a >>> 11
  // h + (h << 6)
  sum = (b >>> 0) + ((b << 6) >>> 0)
  a = (a + ((a << 6) | (b >>> 26)) + (sum > 0xffff_ffff ? 1 : 0)) | 0
  b = sum | 0
  // The low half of h ^ (h >>> 22)
  return b ^ ((a << 10) | (b >>> 22))
}
