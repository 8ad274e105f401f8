import mysql from 'mysql2/promise'
import { onTestFinished } from 'vitest'
import { openMysqlPool } from '../pools.ts'
import type { LogFor } from './contracts.ts'

const poolWith =
  (options: mysql.PoolOptions, ...settings: string[]): LogFor =>
  (uri) =>
    openMysqlPool({ uri, ...options }, settings)

/** Clients of `mysql2/promise` whose options and session settings differ from the defaults. */
export const CLIENTS: readonly (readonly [name: string, logFor: LogFor])[] = [
  ['a pool', poolWith({})],
  [
    'a pool without autocommit and FOUND_ROWS, with rows as arrays and named placeholders',
    poolWith(
      {
        flags: ['-FOUND_ROWS'],
        rowsAsArray: true,
        namedPlaceholders: true,
        typeCast: false,
        supportBigNumbers: true,
        bigNumberStrings: true,
      },
      `set autocommit = 0, completion_type = 'CHAIN', sql_mode = 'ANSI,TRADITIONAL,NO_BACKSLASH_ESCAPES'`,
      'set session transaction isolation level serializable',
    ),
  ],
  [
    'a pool at READ UNCOMMITTED, with nested tables, a typeCast function and latin1',
    poolWith(
      { nestTables: true, typeCast: (field) => ({ raw: field.string() }), charset: 'latin1' },
      'set session transaction isolation level read uncommitted',
    ),
  ],
  [
    'a single connection',
    async (uri) => {
      const connection = await mysql.createConnection(uri)
      onTestFinished(() => connection.end())
      return connection
    },
  ],
]
