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
    id: 'dal: reads each source by the columns of the first',
    file: 'src/dal/sharding/result-columns.ts',
    find: 'if (isSame) return',
    replace: 'if (own) return',
    why: 'Values would appear under the wrong column.',
    tests: SQLITE,
    title: 'rows keep their values if source',
  },
  {
    id: 'dal: skips a change that was undone',
    file: 'src/dal/sharding/migration-run.ts',
    find: 'return replacements !== undefined',
    replace: 'return true',
    why: 'A migration would be recorded without its effect.',
    tests: SQLITE,
    title: 'a rerun of a migration applies the changes that were undone',
  },
  {
    id: 'dal: checks a broadcast write only against cached defaults',
    file: 'src/dal/sharding/broadcast-guard.ts',
    find: '  checkBroadcastCopies(node, table, copies)\n',
    replace: '',
    why: 'The copies would differ after a change by another process.',
    tests: SQLITE,
    title: 'generated values cannot make the copies',
  },
  {
    id: 'dal: keeps the columns after a change by another process',
    file: 'src/dal/sharding/schema-watch.ts',
    find: 'await this.#onChange(source)',
    replace: 'void 0',
    why: 'Rows would be routed by a key type that is gone.',
    tests: SQLITE,
    title: 'routes by the key type of a table that another process',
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
