// The kinds of rows. `open()` of each returns a function that sends something and resolves with what arrives.
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { uniqueName } from '../cell.js'

/** The expected result of a value that the sender refuses. */
export const REFUSED = Symbol('refused')
/** The last is PostgreSQL's own refusal of NUL. */
const REFUSAL = /INVALID|UNENCODABLE|MQ_REQUEST_FAILED|DAL_UNSUPPORTED|22021/

const DATE = new Date('2024-02-29T20:30:40.123Z')
const BYTES = Buffer.from([0, 255, 39])
const HALF_EMOJI = 'a\ud83d'
export const ERROR = 'an Error with a code'

class Price {
  #cents = 1990
  toJSON() {
    return (this.#cents / 100).toFixed(2)
  }
}

const VALUES = {
  'a Date': DATE,
  'a bigint': 2n ** 62n + 1n,
  'a Buffer': BYTES,
  'a Map': new Map([['a', 1]]),
  'a Set': new Set(['a']),
  undefined: undefined,
  NaN: Number.NaN,
  'an object with toJSON': new Price(),
  'text with NUL and emoji': 'é中\0😀',
  'half an emoji': HALF_EMOJI,
  [ERROR]: Object.assign(new Error('card declined'), { code: 'E1' }),
}

/** The values that each format does not carry unchanged. */
export const BINARY = { 'an object with toJSON': '19.90', 'half an emoji': 'a\ufffd', [ERROR]: REFUSED }
export const JSON_TEXT = {
  'a Date': DATE.toISOString(),
  'a bigint': REFUSED,
  'a Buffer': REFUSED,
  'a Map': REFUSED,
  'a Set': REFUSED,
  NaN: REFUSED,
  'an object with toJSON': '19.90',
  [ERROR]: REFUSED,
}
/** For places that write values as `JSON.stringify` does, because their peers do. */
export const UNCHECKED_JSON = {
  ...JSON_TEXT,
  'a Buffer': BYTES.toJSON(),
  'a Map': {},
  'a Set': {},
  NaN: null,
  [ERROR]: { code: 'E1' },
}

async function orRefused(send) {
  try {
    return await send()
  } catch (error) {
    if (REFUSAL.test(error.code)) return REFUSED
    throw error
  }
}

/** A place that carries `{ field: VALUE }`. */
export const carrier = (covers, format, open, more) => ({
  covers,
  conditions: Object.keys(VALUES),
  ...more,
  async check(condition) {
    const carry = await open()
    const arrivalOf = (field) => orRefused(async () => (await carry({ field })).field)
    assert.deepEqual(await arrivalOf({ a: [1, 'b', null] }), { a: [1, 'b', null] }, 'control')

    const value = VALUES[condition]
    const expected = condition in format ? format[condition] : value
    assert.deepEqual([await arrivalOf(value), await arrivalOf(value)], [expected, expected])
  },
})

/** For each schema, the value that is sent and the one that is read. The last is absent if JSON breaks the match, which the writer refuses. */
const SCHEMAS = {
  'z.date()': (z) => [z.date(), DATE],
  'an asynchronous z.date()': (z) => [z.date().refine(async () => true), DATE],
  'z.instanceof(Buffer)': (z) => [z.instanceof(Buffer), BYTES],
  'z.coerce.date()': (z) => [z.coerce.date(), DATE, DATE],
  'a transform': (z) => [z.number().transform((euros) => euros * 100), 5, 500],
}

/** A place whose writer and reader share the schema that `open` gets. `format` is `JSON_TEXT` or `BINARY`. */
export const validated = (format, open, more) => ({
  conditions: Object.keys(SCHEMAS),
  ...more,
  async check(condition) {
    const { z } = await import('zod')
    const [type, field, read] = SCHEMAS[condition](z)
    const carry = await open(z.object({ field: type.optional() }))
    assert.deepEqual(await carry({}), {}, 'control')

    for (const _ of ['first', 'second']) {
      if (format === JSON_TEXT && read === undefined)
        await assert.rejects(carry({ field }), { code: REFUSAL })
      else assert.deepEqual(await carry({ field }), { field: read ?? field })
    }
  },
})

const PAIRS = {
  'case and accent': ['rene', 'René'],
  'a trailing space': ['a', 'a '],
  'an emoji': ['a😀', 'a😁'],
  'half an emoji': [HALF_EMOJI, 'a\ud83e'],
  'text after NUL': ['a\0b', 'a\0c'],
}
/** A place may refuse such text. */
const UNUSUAL = ['a trailing space', 'half an emoji', 'text after NUL']

/** A place that tells keys apart. Its function says whether a key is new. `collides` lists the documented exceptions. */
export const keyed = (open, { collides = [], ...more } = {}) => ({
  conditions: Object.keys(PAIRS),
  ...more,
  async check(condition) {
    const isNew = await open()
    const useTwice = async (pair) => {
      const prefix = uniqueName()
      const answers = []
      for (const key of [...pair, ...pair]) answers.push(await isNew(prefix + key))
      return answers
    }
    assert.deepEqual(await useTwice(['one', 'two']), [true, true, false, false], 'control')

    const answers = await orRefused(() => useTwice(PAIRS[condition]))
    if (answers === REFUSED) assert.ok(UNUSUAL.includes(condition), 'refused')
    else assert.deepEqual(answers, [true, !collides.includes(condition), false, false])
  },
})

/** A place that carries a string beside the value, such as a header. */
export const label = (open, more) => ({
  conditions: Object.keys(PAIRS),
  ...more,
  async check(condition) {
    const carry = await open()
    assert.equal(await carry('one'), 'one', 'control')

    const [, text] = PAIRS[condition]
    const allowed = [text, text.toWellFormed(), ...(UNUSUAL.includes(condition) ? [REFUSED] : [])]
    const arrived = await orRefused(() => carry(text))
    assert.ok(allowed.includes(arrived), inspect(arrived))
  },
})

/** Resolves with true if `use` has called its argument. */
export async function isRun(use) {
  let hasRun = false
  await use(async () => {
    hasRun = true
  })
  return hasRun
}
