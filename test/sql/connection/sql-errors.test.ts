import { expect, test } from 'vitest'
import {
  classifySqlError,
  isSqlRefusal,
  mayBeStaleStatement,
  sqlErrorFromCode,
} from '../../../src/sql/connection/index.ts'

const mysql = (errno, message = '') => ({ errno, sqlState: 'HY000', message })

test.each([
  ['postgres', { code: '40P01' }, 'deadlock', true],
  ['postgres', { code: '40001' }, 'serialization', true],
  ['postgres', { code: '55P03' }, 'lock-timeout', true],
  ['postgres', { code: '57014' }, 'cancelled', true],
  ['postgres', { code: '23001' }, 'foreign-key', true],
  ['postgres', { code: '26000' }, 'statement-name', true],
  ['postgres', { code: '42P05' }, 'statement-name', true],
  ['postgres', { code: '42601' }, 'other', true],
  ['postgres', { code: '25P03', severity: 'FATAL' }, 'connection-lost', true],
  ['postgres', { code: '40001', severity: 'FATAL' }, 'connection-lost', true],
  ['postgres', { code: '57P01' }, 'connection-lost', false],
  ['postgres', { code: '08006' }, 'connection-lost', false],
  ['postgres', { code: '08P01', severity: 'ERROR' }, 'other', false],
  ['postgres', { code: '08P01', severity: 'FATAL' }, 'connection-lost', false],
  ['postgres', { code: '40003' }, 'other', false],
  ['postgres', { code: 'EPIPE' }, 'connection-lost', false],
  ['postgres', { message: 'Connection terminated unexpectedly' }, 'connection-lost', false],
  ['postgres', { message: 'Query read timeout' }, 'other', false],
  ['mysql', mysql(1213), 'deadlock', true],
  ['mysql', mysql(1614), 'deadlock', true],
  ['mysql', mysql(1020), 'serialization', true],
  ['mysql', mysql(1205), 'lock-timeout', true],
  ['mysql', mysql(3572), 'lock-timeout', true],
  ['mysql', mysql(3024), 'cancelled', true],
  ['mysql', mysql(1586), 'duplicate-key', true],
  ['mysql', mysql(1290, 'running with the --super-read-only option'), 'read-only', true],
  ['mysql', mysql(1290, 'running with the --secure-file-priv option'), 'other', true],
  ['mysql', mysql(4031), 'connection-lost', true],
  ['mysql', mysql(1317), 'cancelled', false],
  ['mysql', mysql(1053), 'connection-lost', false],
  ['mysql', mysql(1927), 'connection-lost', false],
  ['mysql', mysql(3169), 'connection-lost', false],
  ['mysql', { errno: 45009, sqlState: '08S01', fatal: true }, 'connection-lost', false],
  ['mysql', { code: 'ECONNRESET', errno: -104 }, 'connection-lost', false],
  [
    'mysql',
    { message: "Can't add new command when connection is in closed state" },
    'connection-lost',
    false,
  ],
  ['sqlite', { code: 'SQLITE_BUSY_SNAPSHOT' }, 'lock-timeout', true],
  ['sqlite', { code: 'ERR_SQLITE_ERROR', errcode: 517 }, 'lock-timeout', true],
  ['sqlite', { errcode: 2067, message: 'UNIQUE constraint failed: t.id' }, 'duplicate-key', true],
  ['sqlite', { errcode: 19, message: 'SQLITE_CONSTRAINT: UNIQUE constraint failed' }, 'duplicate-key', true],
  ['sqlite', { errcode: 1811, message: 'a trigger says UNIQUE constraint failed' }, 'other', true],
  ['sqlite', { errcode: 13 }, 'disk-full', true],
  ['sqlite', { code: 'SQLITE_CORRUPT_INDEX' }, 'corrupt', true],
  ['sqlite', { errcode: 1034 }, 'io-error', false],
  ['sqlite', { code: 'SQLITE_IOERR_FSYNC' }, 'io-error', false],
])('%s: %j is %s; a refusal: %s', (dialect, error, kind, isRefusal) => {
  expect([classifySqlError(dialect, error), isSqlRefusal(dialect, error)]).toEqual([kind, isRefusal])
})

test.each([
  [{ code: 'EREQUEST', number: 1205 }, 'deadlock'],
  [{ code: 'EREQUEST', number: 3960 }, 'serialization'],
  [{ code: 'EREQUEST', number: 1222 }, 'lock-timeout'],
  [{ code: 'EREQUEST', number: 2601 }, 'duplicate-key'],
  [{ number: 547, message: 'conflicted with the REFERENCE constraint' }, 'foreign-key'],
  [{ number: 547, message: 'conflicted with the CHECK constraint' }, 'other'],
  [{ code: 'ETIMEOUT' }, 'cancelled'],
  [{ code: 'ESOCKET' }, 'connection-lost'],
])('mssql: %j is %s', (error, kind) => {
  expect(classifySqlError('mssql', error)).toBe(kind)
})

test.each(['postgres', 'mysql', 'sqlite'])(
  '%s: a value of no driver has no kind and is no refusal',
  (dialect) => {
    for (const error of [undefined, null, 'text', new Error('failed'), { code: 'constructor' }])
      expect([classifySqlError(dialect, error), isSqlRefusal(dialect, error)]).toEqual(['other', false])
  },
)

test('an error that is rebuilt from its code is classified like the original', () => {
  const rebuilt = (code) => sqlErrorFromCode(code, 'failed', undefined)
  expect(classifySqlError('postgres', rebuilt('23505'))).toBe('duplicate-key')
  expect(classifySqlError('mysql', rebuilt('1062'))).toBe('duplicate-key')
  expect(['1062', '1927', '45009'].map((code) => isSqlRefusal('mysql', rebuilt(code)))).toEqual([
    true,
    false,
    false,
  ])
})

test('a changed result type may come from a stale prepared statement, and a timeout does not', () => {
  expect([{ code: '0A000' }, { code: '57014' }, null].map(mayBeStaleStatement)).toEqual([true, false, false])
})
