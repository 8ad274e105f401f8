// Private servers of the engines that keep registrations under leases, with raw access to their records.

import { createHash } from 'node:crypto'
import { openConsul } from '../../src/platform/engines/consul/index.ts'
import { etcdKey, openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { openPostgres } from '../../src/sql/connection/postgres/index.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { startRealEtcd } from '../interop/real-etcd.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { queryOnce } from '../lock/mysql-servers.ts'

async function startRedis() {
  const server = await startRealRedis(['--appendonly', 'yes'])
  const key = (service, part) => `fenbu:registry:{${encodeURIComponent(service)}}:${part}`
  return {
    ...server,
    async plant(service, name, data) {
      await command(server.port, 'hset', key(service, 'records'), name, Buffer.from(data))
      await command(server.port, 'zadd', key(service, 'deadlines'), '+inf', name)
      await command(server.port, 'xadd', key(service, 'changes'), '*', 'id', name)
      await command(server.port, 'publish', key(service, 'changes'), '')
    },
    erase: (service, id) => command(server.port, 'hdel', key(service, 'records'), id),
    has: async (service, id) => (await command(server.port, 'hexists', key(service, 'records'), id)) === 1,
  }
}

async function startEtcd() {
  const server = await startRealEtcd()
  const call = async (path, service, name, more = {}) => {
    const engine = openEtcd(server.url)
    const key = etcdKey(`fenbu/services/${encodeURIComponent(service)}/providers/${name}`)
    return await engine.call(path, { ...key, ...more }).finally(() => engine.close())
  }
  return {
    ...server,
    plant: (service, name, data) =>
      call('kv/put', service, name, { value: Buffer.from(data).toString('base64') }),
    erase: (service, id) => call('kv/deleterange', service, id),
    has: async (service, id) => (await call('kv/range', service, id)).kvs !== undefined,
  }
}

async function startConsul() {
  const server = await startRealConsul()
  const nameOf = (service) => service.replaceAll('/', '-')
  const call = async (method, path, ...body) => {
    const engine = openConsul(server.url)
    return await engine[method](path, ...body).finally(() => engine.close())
  }
  return {
    ...server,
    // Without fenbu's tag, as another program would register it.
    plant: (service, name, data) =>
      call('put', 'agent/service/register', {
        ID: `${nameOf(service)}:${name}`,
        Name: nameOf(service),
        Meta: { 'fenbu-0': Buffer.from(data).toString() },
      }),
    erase: (service, id) => call('put', `agent/service/deregister/${nameOf(service)}:${id}`, undefined),
    has: async (service, id) => (await call('get', `agent/service/${nameOf(service)}:${id}`)).status === 200,
  }
}

async function startPostgres() {
  const server = await startRealPostgres(['fsync=off', 'shared_buffers=16MB'])
  return { ...server, ...postgresRecords(server.url) }
}

export async function startPostgresBehindPgBouncer() {
  const server = await startPostgres()
  const pooler = await startRealPgBouncer(server.url, ['default_pool_size = 2', 'server_login_retry = 1'])
  return { ...server, url: pooler.url, stop: () => pooler.stop().then(server.stop) }
}

function postgresRecords(url) {
  const query = async (text, service, ...values) => {
    const engine = await openPostgres(url)
    return await engine.query(text, [encodeURIComponent(service), ...values]).finally(() => engine.close())
  }
  const row = `fenbu_registry where root = 'fenbu' and service = $1 and id = $2`
  const upsert = `insert into fenbu_registry values ('fenbu', $1, $2, $3, random() * 1e15, 'infinity')
    on conflict (root, service, id) do update set record = excluded.record, digest = excluded.digest`
  return {
    plant: (service, name, data) => query(upsert, service, name, Buffer.from(data)),
    erase: (service, id) => query(`delete from ${row}`, service, id),
    has: async (service, id) => (await query(`select from ${row}`, service, id)).length > 0,
  }
}

/** Adds raw access to the records of a MySQL or MariaDB database. */
export function withMysqlRecords(server) {
  const sha256 = (text) => createHash('sha256').update(text).digest('hex')
  const query = (text, service, id, ...values) =>
    queryOnce(server.url, text, [sha256(`fenbu/${encodeURIComponent(service)}`), sha256(id), ...values])
  const row = 'fenbu_registry where service_key = ? and id_key = ?'
  const replace = `replace into fenbu_registry values (?, ?, 'fenbu', ?, ?, ?, rand() * 1e15, 9e15)`
  return {
    ...server,
    plant: (service, name, data) =>
      query(replace, service, name, encodeURIComponent(service), name, Buffer.from(data)),
    erase: (service, id) => query(`delete from ${row}`, service, id),
    has: async (service, id) => (await query(`select 1 from ${row}`, service, id)).length > 0,
  }
}

export const LEASED_ENGINES = {
  Redis: startRedis,
  etcd: startEtcd,
  Consul: startConsul,
  PostgreSQL: startPostgres,
}
