import { hash } from 'node:crypto'

/** Characters of base64url, which is 192 bits of SHA-256. */
const KEY_LENGTH = 32

/** `revoked` marks the last `destroyAllOf` of a user, and `fence` a device of a user that may not regenerate. */
type KeyKind = 'session' | 'user' | 'revoked' | 'fence'

export function storeKey(namespace: string, kind: KeyKind, value: string): string {
  return hash('sha256', `${kind}\0${namespace}\0${value}`, 'base64url').slice(0, KEY_LENGTH)
}
