import { assert } from '../../base/index.ts'
import { BASE62, BASE62_DIGITS, fromBase62, toBase62 } from './digits.ts'
import { idError } from './errors.ts'
import { Speck } from './speck.ts'
import type { Uint64 } from './uint64.ts'

/** A key by its place in the list, which never changes: new keys go to the end. */
export interface SealKey {
  readonly words: readonly number[]
}

/** Keys have one digit in a sealed id. */
export const SEAL_KEYS_MAX: number = BASE62.length

/** Ids have 63 bits: a column of the type BIGINT takes no more. */
const HIGH_END = 2 ** 31

/**
 * Ordered inside, irregular outside: one to one between ids and texts of twelve letters and digits that tell nothing
 * about their order, their number or their time without the key. It hides and does not protect: of the texts of that
 * form every sixth is some id, so whoever shows one still has to be allowed to see what it names.
 */
export class Seal {
  readonly #ciphers: readonly Speck[]

  constructor(keys: readonly SealKey[]) {
    assert(keys.length > 0 && keys.length <= SEAL_KEYS_MAX, 'there are keys, and each has a digit')
    this.#ciphers = keys.map(({ words }) => new Speck(words))
  }

  /** With the newest key. Fails with `ID_INVALID`. */
  seal(id: Readonly<Uint64>): string {
    if (id.high >= HIGH_END) throw idError('ID_INVALID', 'what has more than 63 bits is no id')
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
        `the id was sealed with key ${sealed[0]}; there are ${this.#ciphers.length}, from 0`,
      )
    const id = cipher.decrypt(fromBase62(sealed.slice(1)))
    if (id.high >= HIGH_END) throw idError('ID_INVALID', `no id was ever sealed as ${sealed}`)
    return id
  }
}
