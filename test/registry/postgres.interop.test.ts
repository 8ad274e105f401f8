// The behaviour that only the registry on PostgreSQL has. leased.interop.test.ts runs the contract.
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { firstValue, startFailoverPair, until as untilTrue } from '../interop/postgres-failover.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { until } from './outage.ts'

const PATIENT = { timeoutMs: 60_000 }
const order = (port) => ({ service: 'order', host: '127.0.0.1', port })
const withSearchPath = (url, schema) => `${url}?options=${encodeURIComponent(`-c search_path=${schema}`)}`

async function open(url, options = {}) {
  const registry = await openRegistry(url, { registerTimeoutMs: 60_000, changeTimeoutMs: 60_000, ...options })
  onTestFinished(() => registry.close())
  return registry
}

async function portsIn(registry) {
  const { instances } = await registry.watch('order').ready(PATIENT)
  return instances.map(({ port }) => port).toSorted()
}

it('creates one table for processes that start at once with different search paths', async () => {
  const { url } = await sharedPostgres()
  await firstValue(url, 'create schema a; create schema b')
  const urls = ['a', 'b', 'a', 'b'].map((schema) => withSearchPath(url, schema))
  await Promise.all(urls.map(async (own, index) => (await open(own)).register(order(7001 + index))))
  expect(await portsIn(await open(url))).toEqual([7001, 7002, 7003, 7004])
})

it('keeps deployments in named schemas apart, and refuses to choose between them', async () => {
  const { url } = await sharedPostgres()
  await firstValue(url, 'create schema a; create schema b')
  const [one, other] = [await open(`${url}?fenbu_schema=a`), await open(`${url}?fenbu_schema=b`)]
  await one.register(order(7001))
  expect(await portsIn(other)).toEqual([])
  expect(one.status().url).not.toBe(other.status().url)
  await expect((await open(url)).ready()).rejects.toMatchObject({
    code: 'REGISTRY_REFUSED',
    message: expect.stringContaining('in the schemas a, b'),
  })
  await expect(openRegistry(`${url}?fenbu_schema=a'b`)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  await expect(openRegistry(url, { tls: {} })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})

it('names what a role without CREATE lacks, and works after fenbu schema migrate and a grant', async () => {
  const { url } = await sharedPostgres()
  const role = `registry_${process.pid}`
  await firstValue(url, `create role ${role} login; revoke create on schema public from public`)
  const restricted = url.replace('//postgres@', `//${role}@`)
  const refusal = async () => (await open(restricted)).ready()
  await expect(refusal()).rejects.toThrow('the role needs the CREATE privilege')
  await expect(connect(url, { ...PATIENT, createTables: false })).rejects.toMatchObject({
    code: 'ENGINE_TABLE_MISSING',
  })
  expect((await fenbu('services', '--url', url)).stderr).toContain('fenbu schema migrate URL --for registry')

  await fenbu('schema', 'migrate', url, '--for', 'registry')
  await expect(refusal()).rejects.toThrow(`delete on public.fenbu_registry to ${role}`)

  // A consumer only reads.
  await firstValue(url, `grant select on fenbu_registry to ${role}`)
  const registry = await open(restricted, { createTables: false })
  expect(await portsIn(registry)).toEqual([])
  await expect(registry.register(order(7001))).rejects.toMatchObject({ code: 'REGISTRY_REFUSED' })
  expect((await fenbu('doctor', restricted)).stdout).toContain('insert on public.fenbu_registry')

  await firstValue(url, `grant insert, update, delete on fenbu_registry to ${role}`)
  await registry.register(order(7001))
})

it('reports a refused login as a refusal, not as an outage', async () => {
  const { url } = await sharedPostgres()
  await expect(connect(url.replace('//postgres@', '//nobody@'), PATIENT)).rejects.toMatchObject({
    code: 'APP_ENGINE_UNREACHABLE',
    cause: { code: 'REGISTRY_REFUSED' },
  })
})

it('reads version 1 of the table, and deletes its expired rows in batches', async () => {
  const { url } = await sharedPostgres()
  await firstValue(url, readFileSync('test/registry/fixtures/postgres-1.sql', 'utf8'))
  const expired = `select 'other', 'gone', n, '', 0, now() from generate_series(1, 1200) n`
  await firstValue(url, `insert into fenbu_registry ${expired}`)
  const registry = await open(url, { createTables: false })
  expect((await registry.watch('订单/a').ready()).instances).toMatchObject([{ id: 'one', port: 7001 }])

  await registry.register(order(7002))
  await untilTrue(url, 'select count(*) = 2 from fenbu_registry')
})

it('polls all watched services with one statement, and transfers no record while nothing changes', async () => {
  const { url } = await sharedPostgres()
  const registry = await open(url, { verifyMs: 200, sessionTimeoutMs: 600_000 })
  await registry.register(order(7001))
  await Promise.all(['order', 'stock', 'user'].map((service) => registry.watch(service).ready()))

  const query = vi.spyOn(pg.Client.prototype, 'query')
  onTestFinished(() => query.mockRestore())
  const polls = () => query.mock.calls.filter(([text]) => text.includes('group by service'))
  await until(() => polls().length >= 2)
  expect(polls()[0][1]).toEqual(['fenbu', ['order', 'stock', 'user']])
  const results = await Promise.all(query.mock.results.map(({ value }) => value))
  const reads = results.flatMap(({ rows = [] }) => rows).filter((row) => 'record' in row)
  expect(new Set(reads.map(({ record }) => record))).toEqual(new Set([null]))
})

it('keeps instances whose leases expire while the database is read-only', async () => {
  const { url } = await sharedPostgres()
  await firstValue(url, readFileSync('test/registry/fixtures/postgres-1.sql', 'utf8'))
  await firstValue(url, `update fenbu_registry set expires_at = now() - interval '1 s'`)

  const readOnly = await open(`${url}?options=${encodeURIComponent('-c default_transaction_read_only=on')}`)
  expect((await readOnly.watch('订单/a').ready(PATIENT)).instances).toHaveLength(1)
  await until(() => readOnly.status().problem?.includes('read-only transaction'))
  expect((await (await open(url)).watch('订单/a').ready(PATIENT)).instances).toEqual([])
})

it('believes no standby, and restores what a failover to one that is behind has lost', async () => {
  const own = (server) => {
    onTestFinished(() => (server.stop ?? server.close)())
    return server
  }
  const { url, lag, failOver, promote } = await startFailoverPair(own, 'asynchronous')
  // Without a grace period, only the refusal to read from the standby protects the list.
  const [provider, consumer] = [await open(url), await open(url, { confirmGraceMs: 0 })]
  const first = await provider.register(order(7001))
  await lag()
  await first.update({ weight: 7 })
  await provider.register(order(7002))
  const watch = consumer.watch('order')
  const { instances } = await watch.ready(PATIENT)
  expect(instances).toHaveLength(2)

  await failOver()
  await until(() => consumer.status().problem?.includes('during recovery'))
  expect(watch.current).toMatchObject({ source: 'kept', instances })

  await promote()
  await vi.waitFor(() => expect(watch.current).toMatchObject({ source: 'live', instances }), 60_000)
})
