import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/random.ts'
import { splitStatements } from '../../src/transaction/resource/proxy/split-statements.ts'
import { classify } from '../../src/transaction/resource/proxy/transaction-control.ts'

const kindsOf = (text, syntax, quotes = syntax === 'mysql' ? `'"` : '') =>
  classify(text, syntax, quotes).controls.map(({ kind }) => kind)

describe('the classification of statements', () => {
  it.each([
    ['postgres', 'START TRANSACTION ISOLATION LEVEL SERIALIZABLE READ ONLY, DEFERRABLE', ['begin']],
    ['postgres', 'end work; abort; commit and no chain', ['commit', 'rollback', 'commit']],
    ['postgres', 'rollback work to savepoint a; release a; savepoint commit', []],
    ['postgres', "set transaction snapshot '1'; prepare transaction as select 1; reset role", []],
    ['postgres', 'set session characteristics as transaction read only', ['set-session']],
    ['postgres', 'select 1 as a$$; commit; select $1$$;$$', ['commit']],
    ['postgres', '-- a\rcommit', ['commit']],
    ['postgres', 'create procedure p() begin atomic end; end', ['commit']],
    ['postgres', 'create function f() returns int begin atomic select 1; select 2; end', []],
    [
      'postgres',
      "prepare transaction 'a'; rollback prepared 'a'; reset all",
      ['refused', 'refused', 'refused'],
    ],
    ['mysql', '/*!50000 commit */; /*M!100100 rollback */; /*+ commit */', ['commit', 'rollback']],
    ['mysql', 'select 2*/*;commit*/3; select 1--1; commit', ['commit']],
    ['mysql', 'set autocommit = 0; set @autocommit = 1; set @a = @@autocommit; analyze select 1', []],
    [
      'mysql',
      'SET SESSION autocommit=ON; set @@autocommit := 1; analyze table a',
      ['refused', 'refused', 'refused'],
    ],
    ['mysql', 'create temporary table a (b int); drop temporary table a; drop prepare a; xa recover', []],
    ['mysql', 'begin not atomic begin do 1; end; end', []],
    ['mysql', 'if 0 then do 1; rollback; end if', ['refused']],
    ['sqlite', '\ufeffEND TRANSACTION;', ['commit']],
    ['sqlite', 'create trigger t after insert on a begin select 1; end', []],
  ])('%s: %j', (syntax, text, kinds) => expect(kindsOf(text, syntax)).toEqual(kinds))

  it('reads statements of many megabytes', () => {
    const rows = `('${"it''s; ".repeat(10)}', 1),`.repeat(50_000)
    const text = `insert into a values ${rows} ('${';'.repeat(5_000_000)}', 2); commit`
    for (const syntax of ['postgres', 'mysql']) expect(kindsOf(text, syntax)).toEqual(['commit'])
  })
})

const PIECES = [
  ...`'"\`[];\\$#*/-\n\r ea1键`,
  '--',
  '/*',
  '*/',
  '/*!',
  '$$',
  '$a$',
  'commit',
  '; rollback;',
  'begin atomic',
]

/** Ways to hide any text in a statement, each with the escaping that its manual prescribes. */
const doubled = (quote) => (text) => quote + text.replaceAll(quote, quote + quote) + quote
const escaped = (quote) => (text) => quote + text.replace(/['"\\]/g, '\\$&') + quote
const line = (start) => (text) => `${start}${text.replace(/[\n\r]/g, '')}\n`
const block = (text) => `/* ${text.replaceAll('/', '')} */`
const HIDING = [
  [
    'postgres',
    '',
    [
      doubled(`'`),
      doubled('"'),
      (text) => `E${escaped(`'`)(text)}`,
      (text) => `$z$${text} $z$`,
      line('--'),
      (text) => `/*${block(text)};'*/`,
    ],
  ],
  ['postgres', `'`, [escaped(`'`), doubled('"'), block]],
  ['mysql', `'"`, [escaped(`'`), escaped('"'), doubled('`'), line('#'), line('-- '), block]],
  ['mysql', `'`, [escaped(`'`), doubled('"'), doubled('`')]],
  ['mysql', '', [doubled(`'`), doubled('"'), block]],
  [
    'sqlite',
    '',
    [doubled(`'`), doubled('"'), doubled('`'), (text) => `[${text.replaceAll(']', '')}]`, line('--'), block],
  ],
]

describe.each(HIDING)('random texts of %s with backslash escapes in %j', (syntax, quotes, ways) => {
  const fuzzer = () => {
    const random = seededRandom(`${syntax}${quotes}`)
    const below = (limit) => random.uint32() % limit
    const pick = (list) => list[below(list.length)]
    const some = (most, make) => Array.from({ length: below(most + 1) }, make)
    return { pick, some, noise: () => some(12, () => pick(PIECES)).join('') }
  }

  it('are split into the statements from which they were built', () => {
    const { pick, some, noise } = fuzzer()
    for (let round = 0; round < 1_000; round++) {
      const statements = some(5, () =>
        pick([true, false])
          ? `select ${some(20, () => pick(ways)(noise())).join(' , ')}`
          : `${block(noise())}${pick(['BEGIN', 'commit', 'Rollback'])}${line('-- ')(noise())}`,
      )
      const text = statements.join(';')
      const found = splitStatements(text, syntax, quotes).map(({ start, end }) => text.slice(start, end))
      expect(found).toEqual(statements)
      if (syntax === 'sqlite' && statements.length > 1) continue
      const kinds = statements.flatMap((each) => /^\/\* [^/]*\/(\w+)/.exec(each)?.[1].toLowerCase() ?? [])
      expect(kindsOf(text, syntax, quotes)).toEqual(kinds)
    }
  })

  it('give ordered statements that end at semicolons, even if they are no SQL', () => {
    const { some, noise } = fuzzer()
    for (let round = 0; round < 2_000; round++) {
      const text = some(4, noise).join('')
      let previous = -1
      for (const { start, end } of splitStatements(text, syntax, quotes)) {
        expect(previous < start && start < end && (end === text.length || text[end] === ';'), text).toBe(true)
        previous = end
      }
      expect(classify(text, syntax, quotes).statementCount).toBeLessThanOrEqual(text.split(';').length)
    }
  })
})
