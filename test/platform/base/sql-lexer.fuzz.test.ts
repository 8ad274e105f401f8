import { describe, expect, it } from 'vitest'
import { below, pick, seededRandom } from '../../../sim/simulator/random.ts'
import { inlineParameters, mapSql, splitStatements, sqlSpans } from '../../../src/platform/base/index.ts'
import { effort, firstSeed } from '../../effort.ts'

const ROUNDS = 2_000 * effort
const NOISE = [...`'"\`[];\\$#*/-\n\r eEa1键`, '--', '/*', '*/', '/*!', '$$', '$a$', '$1', 'begin atomic']

// Each writer hides any text in a span of its kind, with the escaping that the engine's manual prescribes.
const doubled = (kind, quote) => (text) => [kind, quote + text.replaceAll(quote, quote + quote) + quote]
const escaped =
  (quote, prefix = '') =>
  (text) => ['string', prefix + quote + text.replace(/['"\\]/g, '\\$&') + quote]
const line = (start) => (text) => ['comment', start + text.replace(/[\n\r]/g, '')]
const block = (text) => ['comment', `/* ${text.replaceAll('/', '')} */`]
const nested = (text) => ['comment', `/*${block(text)[1]};'*/`]
const dollars = (text) => ['string', `$z$${text} $z$`]
const brackets = (text) => ['identifier', `[${text.replaceAll(']', '')}]`]
const plain = doubled('string', `'`)
const quotedName = doubled('identifier', '"')
const backticks = doubled('identifier', '`')

const WRITERS = [
  ['postgres', '', [plain, quotedName, escaped(`'`, 'E'), dollars, line('--'), nested]],
  ['postgres', `'`, [escaped(`'`), quotedName, block]],
  ['mysql', `'"`, [escaped(`'`), escaped('"'), backticks, line('#'), line('-- '), block]],
  ['mysql', `'`, [escaped(`'`), doubled('string', '"'), backticks]],
  ['mysql', '', [plain, doubled('string', '"'), block]],
  ['sqlite', '', [plain, quotedName, backticks, brackets, line('--'), block]],
  ['common', '', [plain, quotedName, backticks, line('--'), block]],
]

describe.each(WRITERS)(
  `random texts of %s with backslash escapes in %j, seed ${firstSeed}`,
  (syntax, quotes, writers) => {
    function fuzzer() {
      const random = seededRandom(`${firstSeed}/${syntax}/${quotes}`)
      const some = (most, make) => Array.from({ length: below(random, most + 1) }, make)
      const noise = () => some(12, () => pick(random, NOISE)).join('')
      return { some, noise, hidden: () => pick(random, writers)(noise()) }
    }

    it('are divided into the spans and statements from which they were built', () => {
      const { some, hidden } = fuzzer()
      for (let round = 0; round < ROUNDS; round++) {
        const spansByStatement = some(4, () => some(8, hidden))
        const statements = spansByStatement.map(
          (spans) => `select ${spans.map(([, span]) => `${span}\n, `).join('')}a$$`,
        )
        const text = statements.join(';')

        const spans = sqlSpans(text, syntax, quotes).map(({ kind, start, end }) => [
          kind,
          text.slice(start, end),
        ])
        expect(
          spans.filter(([kind]) => kind !== 'code'),
          text,
        ).toEqual(spansByStatement.flat())
        const found = splitStatements(text, syntax, quotes).map(({ start, end }) => text.slice(start, end))
        expect(found).toEqual(statements)
      }
    })

    it('are covered by spans without gaps, and split only at semicolons, even if they are no SQL', () => {
      const { some, noise } = fuzzer()
      for (let round = 0; round < ROUNDS; round++) {
        const text = some(4, noise).join('')
        const spans = sqlSpans(text, syntax, quotes)
        expect([0, ...spans.map(({ end }) => end)], text).toEqual([
          ...spans.map(({ start }) => start),
          text.length,
        ])
        expect(
          spans.every(({ start, end, isClosed }) => start < end && (isClosed || end === text.length)),
          text,
        ).toBe(true)

        let previous = -1
        for (const { start, end } of splitStatements(text, syntax, quotes)) {
          expect(previous < start && start < end && (end === text.length || text[end] === ';'), text).toBe(
            true,
          )
          previous = end
        }
      }
    })
  },
)

it.each([
  [
    'postgres',
    `select $1, '$1', "$1", $a$ $1 $a$, $2 -- $1`,
    `select <a>, '$1', "$1", $a$ $1 $a$, <b> -- $1`,
  ],
  ['postgres', `select E'\\''\n'\\' $1', date'\\', $1`, `select E'\\''\n'\\' $1', date'\\', <a>`],
  [
    'mysql',
    "select `$1`, '\\'$1', /*! $1 */ /* $2 */ 1--$2",
    "select `$1`, '\\'$1', /*! <a> */ /* $2 */ 1--<b>",
  ],
  ['sqlite', `select [$1], '\\', $2`, `select [$1], '\\', <b>`],
])('%s has parameters only in the code of %j', (syntax, text, inlined) => {
  expect(inlineParameters(text, syntax, ['a', 'b'], (value) => `<${value}>`)).toBe(inlined)
})

it('an unclosed string hides nothing from a check', () => {
  expect(mapSql(`'a' or 'b or c`, 'common', (span, kind) => (kind === 'code' ? span : ''))).toBe(
    ` or 'b or c`,
  )
})
