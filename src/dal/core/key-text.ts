export const UUID: RegExp = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i

/** The decimal text of an integer without `+` and leading zeros. Undefined for other text. */
export function integerText(text: string): string | undefined {
  return /^[+-]?\d+$/.test(text) ? String(BigInt(text)) : undefined
}

/** Turns the canonical key of any hashed column into one that does not depend on the type of the column. */
export function untypedKey(key: string): string {
  return integerText(key) ?? (UUID.test(key) ? key.toLowerCase() : key)
}
