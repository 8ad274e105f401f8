import { fromBase32, fromBase62, toBase32, toBase62 } from './digits.ts'
import { idError } from './errors.ts'
import { fromBigInt, toBigInt, type Uint64 } from './uint64.ts'

/** What an application gets as an id: the type of each form. */
export interface IdForms {
  /** For columns of the type BIGINT. */
  readonly bigint: bigint
  /** The same in decimal digits: for JSON, whose readers know no bigint. */
  readonly decimal: string
  /** 13 letters and digits that sort like the ids and that people can read to each other. */
  readonly base32: string
  /** 11 letters and digits that sort like the ids, where upper and lower case differ. */
  readonly base62: string
  /** A JavaScript number; only with a layout of 53 bits or fewer. */
  readonly number: number
}

export type IdForm = keyof IdForms

/** One form of ids: how it is written and read. */
export interface IdFormat<Id> {
  /** Fails with `ID_INVALID` where the form has no room for it. */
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
    throw idError('ID_INVALID', `${String(id)} is no id: it is a bigint from 0 to 2^64 - 1`)
  return fromBigInt(id)
}

function readDecimal(id: string): Uint64 {
  // A number would pass for its digits, the last of which it has lost.
  if (typeof id !== 'string' || !/^\d{1,20}$/.test(id))
    throw idError(
      'ID_INVALID',
      `${JSON.stringify(String(id).slice(0, 40))} is no id: it is a text of up to 20 decimal digits`,
    )
  return readBigInt(BigInt(id))
}

function writeNumber({ high, low }: Readonly<Uint64>): number {
  if (high >= NUMBER_HIGH_END) throw idError('ID_INVALID', 'an id of more than 53 bits is no exact number')
  return high * 2 ** 32 + low
}

function readNumber(id: number): Uint64 {
  if (!Number.isSafeInteger(id) || id < 0)
    throw idError('ID_INVALID', `${id} is no id: it is a whole number from 0 to 2^53 - 1`)
  return { high: Math.floor(id / 2 ** 32), low: id % 2 ** 32 }
}
