import { hash } from 'node:crypto'

/** Characters of base64url, which is 192 bits of SHA-256. */
const KEY_LENGTH = 32

/**
 * `fence` is the revocation mark of a device, and `revoked` has the time of a user's last `destroyAllOf`. `unidentified` exists while
 * a session may have a user without an id.
 */
type KeyKind = 'session' | 'user' | 'device' | 'revoked' | 'fence' | 'unidentified'

export function storeKey(namespace: string, kind: KeyKind, value: string): string {
  return hash('sha256', `${kind}\0${namespace}\0${value}`, 'base64url').slice(0, KEY_LENGTH)
}
