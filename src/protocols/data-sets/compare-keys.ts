/** From this UTF-16 unit on, the order of units differs from that of their code points. */
const FIRST_SURROGATE = 0xd800

/** Compares by code point, which is the byte order of UTF-8 and so etcd's order. */
export function compareKeys(one: string, other: string): number {
  const length = Math.min(one.length, other.length)
  for (let at = 0; at < length; at++) {
    const unit = one.charCodeAt(at)
    const difference = unit - other.charCodeAt(at)
    if (difference !== 0)
      return unit < FIRST_SURROGATE ? difference : one.codePointAt(at)! - other.codePointAt(at)!
  }
  return one.length - other.length
}
