/** Spaces that HTML would collapse, other white space, and control and format characters. */
const INVISIBLE = /^ +| +$| {2,}|[^\S ]|[\p{Cc}\p{Cf}]/gu

/** A name with its invisible characters spelt out, so that two different names do not look alike. */
export function visible(name: string): string {
  return name.replace(INVISIBLE, (found) =>
    found.startsWith(' ') ? '␣'.repeat(found.length) : `\\u{${found.codePointAt(0)!.toString(16)}}`,
  )
}
