import { describe, expect, it } from 'vitest'
import type { Finding } from '../../../src/platform/engines/index.ts'
import { redisFindings } from '../../../src/platform/engines/redis/findings.ts'
import { mysqlFindings, postgresFindings } from '../../../src/sql/connection/index.ts'
import { mysqlRightsFindings } from '../../../src/sql/connection/mysql/findings.ts'

const POSTGRES = {
  version: 15,
  prepared: 100,
  connections: 100,
  fsync: 'on',
  commits: 'on',
  replica: 'false',
  forgotten: 0,
}
const MARIADB = { version: '10.11.6-MariaDB-0+deb12u1', flush: 1, hasLog: 1, syncLog: 1, readOnly: 0 }
const REDIS = { role: 'master', maxmemory: '0', maxmemory_policy: 'allkeys-lru', aof_enabled: '1' }

const ofPostgres = (state: object): Promise<readonly Finding[]> =>
  postgresFindings(async () => [{ ...POSTGRES, ...state }] as never)
const ofMariaDb = (state: object): Promise<readonly Finding[]> =>
  mysqlFindings(async () => [{ ...MARIADB, ...state }] as never)
const ofRedis = async (state: object): Promise<readonly Finding[]> =>
  redisFindings(
    `# Server\r\n${Object.entries({ ...REDIS, ...state })
      .map((pair) => pair.join(':'))
      .join('\r\n')}\r\n`,
  )

describe('the findings for an engine', () => {
  it.each([
    ['PostgreSQL', ofPostgres],
    ['MariaDB', ofMariaDb],
    ['MySQL', () => ofMariaDb({ version: '8.4.0' })],
    ['Redis', ofRedis],
  ])('%s: nothing where all is well', async (_, findings) => {
    expect(await findings({})).toEqual([])
  })

  it.each([
    [ofPostgres, { version: 12 }, 'unfit', 'needs 13'],
    [ofPostgres, { replica: 'true' }, 'unfit', 'replica'],
    [ofPostgres, { prepared: 0 }, 'unfit', 'max_prepared_transactions = 100'],
    [ofPostgres, { prepared: 10 }, 'advice', 'max_prepared_transactions = 100'],
    [ofPostgres, { fsync: 'off' }, 'unsafe', 'fsync = on'],
    [ofPostgres, { commits: 'off' }, 'unsafe', 'synchronous_commit = on'],
    [ofPostgres, { forgotten: 2 }, 'advice', 'fenbu tx list'],
    [ofMariaDb, { version: '10.4.1-MariaDB' }, 'unfit', 'from 10.5 on'],
    [ofMariaDb, { version: '8.0.29' }, 'unfit', 'MySQL from 8.4 on'],
    [ofMariaDb, { readOnly: 1 }, 'unfit', 'read_only'],
    [ofMariaDb, { flush: 2 }, 'unsafe', 'innodb_flush_log_at_trx_commit = 1'],
    [ofMariaDb, { syncLog: 0 }, 'unsafe', 'sync_binlog = 1'],
    [ofRedis, { role: 'slave' }, 'unfit', 'replica'],
    [ofRedis, { maxmemory: '1000' }, 'unsafe', 'noeviction'],
    [ofRedis, { aof_enabled: '0' }, 'unsafe', 'appendonly yes'],
  ] as const)('%o %j: %s', async (findings, state, severity, words) => {
    const found = await findings(state)
    expect(found.map((each) => each.severity)).toEqual([severity])
    expect(`${found[0]!.what} ${found[0]!.todo}`).toContain(words)
  })
})

it.each([
  ['ALL PRIVILEGES ON *.*', true],
  ['SELECT, INSERT, UPDATE, DELETE ON `my_shop`.`fenbu_id`', true],
  ['ALL PRIVILEGES ON `my\\_%`.*', true],
  ['ALL PRIVILEGES ON "m__shop".*', true],
  ['ALL PRIVILEGES ON `m\\__shop`.*', false],
  ['ALL PRIVILEGES ON `my.shop`.*', false],
  ['ALL PRIVILEGES ON `test`.*', false],
  ['SELECT ON `my_shop`.*', false],
])('GRANT %s is enough for the tables of my_shop: %s', async (grant, isEnough) => {
  const ask = async (text) => [
    text === 'show grants' ? { grant: `GRANT ${grant} TO shop` } : { name: 'my_shop' },
  ]
  expect(await mysqlRightsFindings(ask)).toHaveLength(isEnough ? 0 : 1)
})
