import { expect, it } from 'vitest'
import { settingOf } from '../../src/dal/runtime/settings.ts'
import { effort, firstSeed } from '../effort.ts'
import { randomOf } from './random-statements.ts'

/** Statements by their class. A space may become any gap, and `$S` any string. */
const STATEMENTS = {
  postgres: {
    constant: [
      'set local app.tenant = $S',
      'set time zone $S',
      'set persistent.name to $S',
      'set constraints all deferred',
      'reset query.limit',
      'select set_config ( $S , cast ( $1 as text ) , true ) as "from"',
      `select ${Array(5).fill('pg_catalog.set_config ( $S , $S , true )').join(' , ')}`,
    ],
    computed: [
      'select set_config ( $S , random ( ) ::text , true )',
      'select set_config ( $S , "next" ( ) , true )',
      'select set_config ( $S , current_timestamp ::text , true )',
      'select set_config ( $S , name , true ) from users',
      'update t set a = set_config ( $S , $S , true )',
      'set transaction snapshot $S',
      'do $x$begin;perform\tset_config(a,b,true);end$x$',
    ],
    other: ['update t set a = $S', 'select $S as ";set\ta"', 'set constraints one deferred'],
  },
  mysql: {
    constant: [
      'set @a = $S',
      'set session sql_mode = $S , @b = ?',
      'set @global = 1',
      '/*!40101\tset names utf8mb4\t*/',
    ],
    computed: [
      'set @a = now ( )',
      'set @a = utc_timestamp',
      'set @a = ( select 1 )',
      'set @a = next value for s',
    ],
    other: ['update t set a = $S', 'select $S as `;set\ta`', 'set global a = $S', 'set @@persist.a = 1'],
  },
  sqlite: {
    constant: ['pragma defer_foreign_keys = on', 'pragma defer_foreign_keys ( $S )'],
    computed: [],
    other: ['update t set a = $S', 'select $S as [;pragma]', 'pragma defer_foreign_keys'],
  },
}
const PIECES = [
  '; set a = 1',
  ';pragma defer_foreign_keys = 1',
  'set_config(',
  'now()',
  ' from ',
  ...`'"\`\\#$([;`,
  '--',
  '$$',
]

function generatorOf(seed, flavor) {
  const random = randomOf(seed)
  const noise = () => Array.from({ length: random.below(4) }, () => random.pick(PIECES)).join('')
  const escaped = (text) => text.replace(/['\\]/g, '\\$&')
  const plain = () => `'${noise().replaceAll("'", "''")}'`
  const strings = {
    postgres: [plain, () => `E'${escaped(noise())}'`, () => `$q$${noise()} $q$`],
    mysql: [() => `'${escaped(noise())}'`, () => `"${noise().replace(/["\\]/g, '\\$&')}"`],
    sqlite: [plain],
  }[flavor]
  const gaps = [() => ' ', () => '\n\t', () => `/* ${noise()} */`, () => ` -- ${noise()}\n`]
  if (flavor === 'mysql') gaps.push(() => `#${noise()}\n`)
  const textOf = (statement) =>
    ` ${random.below(2) ? statement : statement.toUpperCase()} `.replace(/ |\$S/g, (found) =>
      random.pick(found === ' ' ? gaps : strings)(),
    )
  return { random, noise, textOf }
}

it.each(Object.keys(STATEMENTS))(
  'strings and comments never change the class of a setting on %s',
  (flavor) => {
    const all = Object.entries(STATEMENTS[flavor]).flatMap(([kind, texts]) =>
      texts.map((text) => ({ kind, text })),
    )
    for (let seed = firstSeed; seed < firstSeed + 20_000 * effort; seed++) {
      const { random, noise, textOf } = generatorOf(seed, flavor)
      const parts = Array.from({ length: 1 + random.below(2) }, () => random.pick(all))
      const sql = parts.map(({ text }) => textOf(text)).join(';') + random.pick(['', ';'])
      const areAll = (kind) => parts.every((part) => part.kind === kind)
      const setting = settingOf({ sql, parameters: [] }, flavor)
      expect(
        setting && [setting.isRepeatable, setting.confinement === undefined],
        `seed ${seed}: ${sql}`,
      ).toEqual(areAll('other') ? undefined : [areAll('constant'), areAll('constant')])
      const broken = sql.slice(0, random.below(sql.length)) + noise()
      expect(() => settingOf({ sql: broken, parameters: [] }, flavor), broken).not.toThrow()
    }
  },
)
