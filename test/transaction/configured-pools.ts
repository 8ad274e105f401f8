import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect, listInDoubt } from '../../src/transaction/index.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openFileBank } from './file-bank.ts'
import { itDetectsHeuristicRollbacks } from './heuristic-contract.ts'
import { openMysqlPool, openPgPool } from './pools.ts'
import { read } from './services-contract.ts'

/** A new database with one account of 100, and a driver and session that are configured unlike the defaults. */
export interface Configured {
  readonly handle: unknown
  readonly url: string
  /** Sends a statement through a pool with default settings. */
  plain(text: string): Promise<unknown>
}

const ACCOUNT = [
  'create table account (id int primary key, balance int not null)',
  'insert into account values (1, 100)',
]

/** Until the test ends, `pg` parses every built-in type but `text` into an object, as an application may for any of them. */
function replaceGlobalParsers(): void {
  const { TEXT, ...others } = pg.types.builtins
  const [NAME, TEXT_ARRAY] = [19, 1009]
  for (const oid of [...Object.values(others), NAME, TEXT_ARRAY]) {
    const parser = pg.types.getTypeParser(oid)
    pg.types.setTypeParser(oid, oid === others.INT8 ? BigInt : (raw) => ({ raw }))
    onTestFinished(() => pg.types.setTypeParser(oid, parser))
  }
}

export async function configuredPg(isolation: string, options: pg.PoolConfig = {}): Promise<Configured> {
  const admin = await openPgPool()
  const url = admin.options.connectionString!
  const database = url.split('/').at(-1)
  await admin.query(`create schema "Shop";
    alter database ${database} set search_path = "Shop"; set search_path = "Shop";
    alter database ${database} set default_transaction_isolation = '${isolation}'; ${ACCOUNT.join(';')}`)
  replaceGlobalParsers()
  return {
    url,
    handle: await openPgPool({ connectionString: url, ...options }),
    plain: (text) => admin.query(text),
  }
}

/** A pool of `pg` with parsers of its own, which asks for binary results. */
export function pgWithOwnParsers(isolation = 'repeatable read'): Promise<Configured> {
  return configuredPg(isolation, { types: { getTypeParser: () => (raw) => ({ raw }) }, binary: true })
}

/** Kysely with plugins that rename columns and parse JSON. */
export async function kyselyWithPlugins(): Promise<Configured> {
  const { Kysely, PostgresDialect, CamelCasePlugin, ParseJSONResultsPlugin } =
    await thirdPartyPackage('kysely')
  const { handle: pool, ...rest } = await configuredPg('serializable')
  const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()]
  return { ...rest, handle: new Kysely({ dialect: new PostgresDialect({ pool }), plugins }) }
}

async function configuredMysql(options: object, ...settings: string[]): Promise<Configured> {
  const { url } = await sharedMariaDb()
  const admin = await openMysqlPool({ uri: url })
  for (const text of ACCOUNT) await admin.query(text)
  return {
    url,
    handle: await openMysqlPool({ uri: url, ...options }, settings),
    plain: (text) => admin.query(text),
  }
}

export function mysqlWithArrays(): Promise<Configured> {
  return configuredMysql(
    {
      supportBigNumbers: true,
      bigNumberStrings: true,
      rowsAsArray: true,
      namedPlaceholders: true,
      typeCast: false,
    },
    `set autocommit = 0, completion_type = 'CHAIN', sql_mode = 'ANSI,TRADITIONAL,NO_BACKSLASH_ESCAPES'`,
    'set session transaction isolation level serializable',
  )
}

export function mysqlWithNestedTables(): Promise<Configured> {
  return configuredMysql(
    { nestTables: true, typeCast: (field) => ({ raw: field.string() }), charset: 'latin1' },
    'set session transaction isolation level read uncommitted',
  )
}

/** The log is in the configured database too, if that is PostgreSQL. */
async function targetsOf({ handle, url }: Configured) {
  const { log, left } = await openFileBank()
  return { log: url.startsWith('postgres') ? url : log, databases: { left, right: handle } }
}

/** Two-phase commit, recovery and the listing of `fenbu tx`, on a database of `open`. */
export function itRecoversOn(open: () => Promise<Configured>): void {
  itDetectsHeuristicRollbacks(async () => targetsOf(await open()))
}

/** A key, an event and a handled message in one transaction each; `send` runs a statement on the lent connection. */
export function itFindsItsTablesOn(
  open: () => Promise<Configured>,
  send = (lent, text) => lent.query(text),
): void {
  it('keeps keys, events and handled messages, also if the function changes the schema of its connection', async () => {
    const configured = await open()
    const { handle, url } = configured
    const targets = await targetsOf(configured)
    const sent: unknown[] = []
    const topic = { name: 'created', publish: async (event: unknown) => void sent.push(event) }
    const transactions = await connect({
      ...targets,
      keys: { database: handle },
      service: 'shop',
      topics: [topic],
    })
    onTestFinished(() => transactions.close())
    const other = url.startsWith('postgres') ? undefined : (await sharedMariaDb()).url.split('/').at(-1)
    const work = async (tx, event: string): Promise<string> => {
      const lent = await tx.use(handle)
      await send(lent, 'update account set balance = balance + 1')
      await send(lent, other ? `use ${other}` : 'set local search_path = public')
      await tx.publish(topic, event)
      if (other) await send(lent, `use ${url.split('/').at(-1)}`)
      return tx.gid
    }
    const buy = () => transactions.run({ key: 'a' }, (tx) => work(tx, '["keyed"]'))
    const [first, second] = await Promise.all([buy(), buy()])
    expect(second).toBe(first)
    const deliver = transactions.idempotent('pay', handle, async (_, tx) => void (await work(tx, 'handled')))
    await Promise.all([1, 2, 3].map(() => deliver(1, { messageId: 'a' })))
    await expect.poll(() => sent.sort()).toEqual(['["keyed"]', 'handled'])
    expect(await read(handle, 'select 1 from account where balance = 102')).toHaveLength(1)
    expect(transactions.problems).toEqual([])
    expect(await listInDoubt(targets)).toEqual([])
  })
}
