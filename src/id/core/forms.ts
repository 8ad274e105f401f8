import { fromBase32, fromBase62, toBase32, toBase62 } from './digits.ts'
import { idError } from './errors.ts'
import { fromBigInt, toBigInt, type Uint64 } from './uint64.ts'

/** The representations of an id, with the type of each. */
export interface IdForms {
  /** For BIGINT columns. */
  readonly bigint: bigint
  /** Decimal digits, for JSON, which has no bigint. */
  readonly decimal: string
  /** 13 characters of Crockford's base 32. Sorts like the ids, and is easy to read aloud. */
  readonly base32: string
  /** 11 case-sensitive letters and digits. Sorts like the ids. */
  readonly base62: string
  /** A JavaScript number; only with a layout of 53 bits or fewer. */
  readonly number: number
}

export type IdForm = keyof IdForms

/** Encoder and decoder of one form. */
export interface IdFormat<Id> {
  /** Fails with `ID_INVALID` if the id does not fit into the form. */
  write(id: Readonly<Uint64>): Id
  /** Fails with `ID_INVALID`. */
  read(id: Id): Uint64
}

export const ID_FORMATS: { readonly [Form in IdForm]: IdFormat<IdForms[Form]> } = {
  bigint: { write: toBigInt, read: readBigInt },
  decimal: { write: (id) => toBigInt(id).toString(), read: readDecimal },
  base32: { write: toBase32, read: fromBase32 },
  base62: { write: toBase62, read: fromBase62 },
  number: { write: writeNumber, read: readNumber },
}

export const ID_FORMS = Object.keys(ID_FORMATS) as IdForm[]

const NUMBER_HIGH_END = 2 ** 21

function readBigInt(id: bigint): Uint64 {
  if (typeof id !== 'bigint' || id < 0n || id >= 1n << 64n)
    throw idError('ID_INVALID', `${String(id)} is not an id: expected a bigint from 0 to 2^64 - 1`)
  return fromBigInt(id)
}

function readDecimal(id: string): Uint64 {
  // A number would match the pattern, although it may have lost its last digits.
  if (typeof id !== 'string' || !/^\d{1,20}$/.test(id))
    throw idError(
      'ID_INVALID',
      `${JSON.stringify(String(id).slice(0, 40))} is not an id: expected a string of up to 20 decimal digits`,
    )
  return readBigInt(BigInt(id))
}

function writeNumber({ high, low }: Readonly<Uint64>): number {
  if (high >= NUMBER_HIGH_END)
    throw idError('ID_INVALID', 'an id of more than 53 bits does not fit into a number')
  return high * 2 ** 32 + low
}

function readNumber(id: number): Uint64 {
  if (!Number.isSafeInteger(id) || id < 0)
    throw idError('ID_INVALID', `${id} is not an id: expected an integer from 0 to 2^53 - 1`)
  return { high: Math.floor(id / 2 ** 32), low: id % 2 ** 32 }
}
