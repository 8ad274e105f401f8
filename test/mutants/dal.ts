import type { Mutant } from './mutant.ts'

const SQLITE = ['test/dal/sqlite.long.test.ts']

export const DAL_MUTANTS: readonly Mutant[] = [
  {
    id: 'dal: routes past an OR in raw SQL',
    file: 'src/dal/core/raw-sql.ts',
    find: '(?:or|xor|union)',
    replace: '(?:xor|union)',
    why: 'Rows that the other side of the OR matches in other shards would be missing.',
    tests: SQLITE,
  },
  {
    id: 'dal: routes the left table by the ON of a left join',
    file: 'src/dal/core/scopes.ts',
    find: 'targets: [occurrence] }',
    replace: 'targets: [...scope.occurrences] }',
    why: 'Left rows without a match would be missing.',
    tests: SQLITE,
  },
  {
    id: 'dal: sorts text by UTF-16 units',
    file: 'src/dal/core/sort-keys.ts',
    find: 'a.codePointAt(at)! - b.codePointAt(at)!',
    replace: 'a.charCodeAt(at) - b.charCodeAt(at)',
    why: 'A page with emoji would differ from that of one database.',
    tests: SQLITE,
  },
  {
    id: 'dal: rounds the average of MySQL at nine digits',
    file: 'src/dal/core/decimal.ts',
    find: 'scale % 9 !== 0',
    replace: 'true',
    why: 'The last digit of an average would differ from that of one database.',
    tests: ['test/dal/mariadb.interop.test.ts'],
  },
]
