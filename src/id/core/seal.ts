import { assert } from '../../platform/base/index.ts'
import { BASE62, BASE62_DIGITS, fromBase62, toBase62 } from './digits.ts'
import { idError } from './errors.ts'
import { Speck } from './speck.ts'
import type { Uint64 } from './uint64.ts'

/** A cipher key. Sealed ids refer to it by its index in the list, so new keys must be appended. */
export interface SealKey {
  readonly words: readonly number[]
}

/** The key index is one base-62 digit of a sealed id. */
export const SEAL_KEYS_MAX: number = BASE62.length

/** Ids have at most 63 bits, to fit a signed BIGINT. */
const HIGH_END = 2 ** 31

/**
 * Obfuscates ids: a keyed one-to-one mapping to 12 letters and digits that reveal neither order, count nor time. It is
 * not authentication: about one in six well-formed strings decodes to an id, so access must still be authorized.
 */
export class Seal {
  readonly #ciphers: readonly Speck[]

  constructor(keys: readonly SealKey[]) {
    assert(keys.length > 0 && keys.length <= SEAL_KEYS_MAX, 'there are keys, and each has a digit')
    this.#ciphers = keys.map(({ words }) => new Speck(words))
  }

  /** With the newest key. Fails with `ID_INVALID`. */
  seal(id: Readonly<Uint64>): string {
    if (id.high >= HIGH_END) throw idError('ID_INVALID', 'an id has at most 63 bits')
    const newest = this.#ciphers.length - 1
    return (BASE62[newest] as string) + toBase62((this.#ciphers[newest] as Speck).encrypt(id))
  }

  /** Fails with `ID_INVALID` or `ID_KEY_UNKNOWN`. */
  open(sealed: string): Uint64 {
    if (typeof sealed !== 'string' || sealed.length !== BASE62_DIGITS + 1)
      throw idError('ID_INVALID', `a sealed id has ${BASE62_DIGITS + 1} letters and digits`)
    const cipher = this.#ciphers[BASE62.indexOf(sealed[0] as string)]
    if (!cipher)
      throw idError(
        'ID_KEY_UNKNOWN',
        `the id was sealed with key ${sealed[0]}, but only ${this.#ciphers.length} secrets are configured (numbered from 0)`,
      )
    const id = cipher.decrypt(fromBase62(sealed.slice(1)))
    if (id.high >= HIGH_END) throw idError('ID_INVALID', `${sealed} is not a sealed id`)
    return id
  }
}
