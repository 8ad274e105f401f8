// The behaviour that only the registry on MySQL and MariaDB has. contract.ts has the behaviour of all engines.
import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { openSqlStore } from '../../src/registry/leased/sql/sql-store.ts'
import { REGISTRY_DEFAULTS } from '../../src/registry/options.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { accountOn, operatorOf } from '../lock/mysql-servers.ts'
import { exampleInstance } from './example-instance.ts'

export const PATIENT = { timeoutMs: 60_000 }
export const order = (port) => ({ service: 'order', host: '127.0.0.1', port })

export async function open(url, options = {}) {
  const registry = await openRegistry(url, { registerTimeoutMs: 60_000, changeTimeoutMs: 60_000, ...options })
  onTestFinished(() => registry.close())
  return registry
}

async function portsIn(registry, service = 'order') {
  const { instances } = await registry.watch(service).ready(PATIENT)
  return instances.map(({ port }) => port).toSorted()
}

export function describeMysqlRegistry(engineName, newDatabase) {
  async function database() {
    const { url } = await newDatabase()
    return { url, sql: await operatorOf(url) }
  }

  describe(`the table of the registry on ${engineName}`, () => {
    it('is created by processes that start at once', async () => {
      const { url } = await newDatabase()
      const ports = [7001, 7002, 7003, 7004]
      await Promise.all(ports.map(async (port) => (await open(url)).register(order(port))))
      expect(await portsIn(await open(url))).toEqual(ports)
    })

    it('keeps similar and long names apart, also in a database with latin1 as its default', async () => {
      const { url, sql } = await database()
      await sql('alter database character set latin1')
      const [provider, consumer] = [await open(url), await open(url)]
      // `register` chooses the id itself.
      const store = await openSqlStore(url, { ...REGISTRY_DEFAULTS, sessionTimeoutMs: 600_000 })
      onTestFinished(() => store.close())
      const names = ['order', 'ORDER', 'ordér', 'order ', '键'.repeat(200), `${'键'.repeat(199)}盘`]
      for (const [at, name] of names.entries()) {
        await provider.register({ ...order(7001 + at), service: name })
        await store.put(exampleInstance({ service: 'ids', id: name, port: 8001 + at }), {})
      }

      for (const [at, name] of names.entries()) expect(await portsIn(consumer, name)).toEqual([7001 + at])
      const { instances } = await consumer.watch('ids').ready(PATIENT)
      expect(instances.map(({ id }) => id)).toEqual(names.toSorted())
      expect(await consumer.services()).toEqual([...names, 'ids'].sort())
    })

    it.each(['truncate', 'drop'])('gets its registrations back after "%s table"', async (statement) => {
      const { url, sql } = await database()
      await (await open(url, { verifyMs: 100 })).register(order(7001))
      await sql(`${statement} table fenbu_registry`)
      await expect.poll(() => sql('select 1 from fenbu_registry')).toHaveLength(1)
      expect(await portsIn(await open(url))).toEqual([7001])
    })

    it('serves an account without CREATE once it exists, and a consumer that may only select', async () => {
      const account = await accountOn(await newDatabase())
      const url = account.rootUrl
      const sql = await operatorOf(url)
      await account.grant('select on *')
      await expect((await open(account.url)).ready()).rejects.toThrow('fenbu schema migrate')

      const provider = await open(url, { sessionTimeoutMs: 600_000 })
      await provider.register(order(7001))
      await sql(
        `insert into fenbu_registry select service_key, 'old', root, service, 'old', '', 1, 0 from fenbu_registry`,
      )
      const registry = await open(account.url)
      expect(await portsIn(registry)).toEqual([7001])
      expect(registry.status().ignored['not-json']).toBe(0)
      await expect(registry.register(order(7002))).rejects.toMatchObject({ code: 'REGISTRY_REFUSED' })

      await account.grant('insert, update, delete on fenbu_registry')
      await registry.register(order(7002))
    })

    it('is not reached with a refused login or with the option tls', async () => {
      const { url } = await newDatabase()
      const refused = Object.assign(new URL(url), { password: 'wrong' }).href
      await expect((await open(refused)).ready()).rejects.toMatchObject({ code: 'REGISTRY_REFUSED' })
      await expect(openRegistry(url, { tls: {} })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    })

    it('is read in version 1, and loses its expired rows in batches', async () => {
      const { url, sql } = await database()
      await sql(readFileSync('test/registry/fixtures/mysql-1.sql', 'utf8'))
      const expired = Array.from({ length: 1_200 }, (_, at) => [
        `${at % 7}`,
        `${at}`,
        'other',
        'gone',
        at,
        '',
        0,
        0,
      ])
      await sql('insert into fenbu_registry values ?', [expired])
      const registry = await open(url, { createTables: false })
      expect((await registry.watch('订单/a').ready()).instances).toMatchObject([{ id: 'one', port: 7001 }])

      await registry.register(order(7002))
      await expect.poll(async () => (await sql('select 1 from fenbu_registry')).length).toBe(2)
    })

    it('is polled with one statement for all services, and transfers no record while nothing changes', async () => {
      const proxy = await startProxySql((await newDatabase()).url)
      const registry = await open(proxy.url, { verifyMs: 200, sessionTimeoutMs: 600_000 })
      await registry.register(order(7001))
      await Promise.all(['order', 'stock', 'user'].map((service) => registry.watch(service).ready()))

      const polls = () =>
        proxy.statements.filter((sql) => /service_key in \([^,)]+,[^,)]+,[^,)]+\)/.test(sql))
      await expect.poll(polls).not.toEqual([])
      proxy.statements.length = 0
      await expect.poll(() => polls().length).toBeGreaterThanOrEqual(2)
      expect(proxy.statements.filter((sql) => sql.includes('to_base64'))).toEqual([])
    })
  })
}
