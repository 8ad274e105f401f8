// Checks members of docs/internals/private-members.md whose absence fenbu does not report. The deep run repeats this file on
// the newest version of each library.
import { once } from 'node:events'
import { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { DiagConsoleLogger, diag } from '@opentelemetry/api'
import { Redis } from 'ioredis'
import { expect, it, onTestFinished } from 'vitest'
import { driverOf, ormOf } from '../../src/sql/clients/internal.ts'
import { driverPoolOf, settingsOf } from '../../src/sql/pool/pool-settings.ts'
import { sharedRedis } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openShop } from '../sql/clients/databases.ts'

const METHOD = expect.any(Function)

it.each(
  ['driver', 'typeorm', 'knex', 'sequelize'].flatMap((name) => [
    [name, 'postgres'],
    [name, 'mysql'],
  ]),
)('%s on %s shows the size of its pool', async (name, dialect) => {
  const { client } = await openShop(name, dialect)
  const { checkout } = driverOf(client) ?? (await ormOf('the client', client))
  expect(settingsOf(driverPoolOf(checkout[0])).size).toBeGreaterThan(0)
})

it('a client of pg has its socket and the key that cancels its statement', async () => {
  const { client: pool } = await openShop('driver', 'postgres')
  const client = await pool.connect()
  onTestFinished(() => client.release())

  const { rows } = await client.query('select pg_backend_pid() as pid')
  expect([client.processID, client.secretKey]).toEqual([rows[0].pid, expect.any(Number)])
  expect(client.connection.stream).toBeInstanceOf(Socket)
})

it('a stream of pg-query-stream has its text and takes an error', async () => {
  const QueryStream = await thirdPartyPackage('pg-query-stream')
  const { cursor, handleError } = new QueryStream('select 1')
  expect([cursor.text, handleError]).toEqual(['select 1', METHOD])
})

it('a connection of mysql2 has its socket, creates commands and keeps the text of a prepared statement', async () => {
  const { client: pool } = await openShop('driver', 'mysql')
  const pooled = await (pool.promise?.() ?? pool).getConnection()
  onTestFinished(() => pooled.release())

  const { connection } = pooled
  const callback = () => {}
  expect(connection.stream).toBeInstanceOf(Socket)
  expect(connection.constructor.createQuery('select 1', [], callback, connection.config).onResult).toBe(
    callback,
  )
  expect((await pooled.prepare('select 1')).statement.query).toBe('select 1')
})

it('Prisma and TypeORM have the methods that shards() replaces or calls', async () => {
  const { client: prisma } = await openShop('prisma', 'postgres')
  expect(prisma._originalClient._request).toEqual(METHOD)

  const { driver } = (await openShop('typeorm', 'postgres')).client
  const { BaseEntity } = await thirdPartyPackage('typeorm')
  expect([driver.obtainMasterConnection, driver.obtainSlaveConnection, BaseEntity.useDataSource]).toEqual([
    METHOD,
    METHOD,
    METHOD,
  ])
})

it('Knex marks the connection of a transaction', async () => {
  const { client: knex } = await openShop('knex', 'postgres')
  const id = await knex.transaction(async ({ client }) => (await client.acquireConnection()).__knexTxId)
  expect(id).toBeTypeOf('string')
})

it('a client of ioredis has its socket and its selected database', async () => {
  const client = new Redis((await sharedRedis()).url)
  onTestFinished(() => client.disconnect())
  await once(client, 'ready')
  await client.select(client.options.db + 1)

  expect(client.stream).toBeInstanceOf(Socket)
  expect(client.condition.select).toBe(client.options.db + 1)
})

it('the API of OpenTelemetry keeps its registrations under a global symbol', () => {
  const symbol = Symbol.for('opentelemetry.js.api.1')
  const before = Object.getOwnPropertyDescriptor(globalThis, symbol)
  onTestFinished(() => {
    diag.disable()
    if (!before) Reflect.deleteProperty(globalThis, symbol)
  })

  diag.setLogger(new DiagConsoleLogger())
  expect(globalThis[symbol]).toHaveProperty('diag')
})

it('a TLS socket has its underlying socket', () => {
  const socket = new Socket()
  const secure = new TLSSocket(socket)
  onTestFinished(() => void secure.destroy())
  expect(secure._parent).toBe(socket)
})
