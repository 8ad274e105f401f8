// Reads all lock queues of an engine, for operators. It needs no session, and writes nothing.

import type { ZooKeeperEngine } from '../../coordination/shared.ts'
import { unlessCode } from '../../platform/base/index.ts'
import { etcdKeysBelow, etcdNameBelow, openEtcd } from '../../platform/engines/etcd/index.ts'
import { engineUrl, isMysql, schemeOf } from '../../platform/engines/index.ts'
import { openRedis, redisScript } from '../../platform/engines/redis/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import { openMysql } from '../../sql/connection/mysql/index.ts'
import { openPostgres } from '../../sql/connection/postgres/index.ts'
import { checkSchemaName, schemaParameterOf } from '../../sql/index.ts'
import type { QueueEntry } from '../core/index.ts'
import * as etcd from './etcd/requests.ts'
import { listMysqlQueues } from './mysql/mysql-rows.ts'
import { lockSchemaOf } from './postgres/lock-tables.ts'
import { lockStatements } from './postgres/statements.ts'
import { keysOf, entriesOf as redisEntriesOf } from './redis/redis-session.ts'
import type { StoredEntry } from './sql/lock-rows.ts'
import { entriesOf, ROOT } from './zookeeper/layout.ts'

/** A holder or waiter, with what its engine records about it. */
export interface ListedEntry extends QueueEntry {
  readonly token?: bigint
  /** The ZooKeeper session or the etcd lease. */
  readonly session?: bigint
  readonly sinceMs?: number
  readonly path?: string
}

export interface LockListing {
  /** The entries of each queue in FIFO order. A queue may be empty. */
  queues(): Promise<ReadonlyMap<string, readonly ListedEntry[]>>
  /** Adds the fields that cost a request for each entry. Undefined if the entry has gone. */
  complete?(entry: ListedEntry): Promise<ListedEntry | undefined>
  close(): Promise<void>
}

/** Queues whose znodes are listed at a time. */
const BATCH = 200

/** Keys: the places and the ends of a queue. Returns its unexpired entries. */
const READ_QUEUE = redisScript(`
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local entries = {}
for _, entry in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do
  local ends = redis.call('ZSCORE', KEYS[2], entry)
  if ends and tonumber(ends) > now then entries[#entries + 1] = entry end
end
return entries`)

export function treeLockListing(engine: ZooKeeperEngine): LockListing {
  const childrenOf = async (path: string): Promise<readonly string[]> =>
    (await unlessCode(engine.client.children(path), 'COORDINATION_NO_NODE'))?.children ?? []
  return {
    async queues() {
      const queues = new Map<string, readonly ListedEntry[]>()
      const read = async (name: string): Promise<void> => {
        const entries = entriesOf(`${ROOT}/${name}`, await childrenOf(`${ROOT}/${name}`))
        if (entries.length > 0) queues.set(decodeURIComponent(name), entries)
      }
      const names = await childrenOf(ROOT)
      for (let at = 0; at < names.length; at += BATCH)
        await Promise.all(names.slice(at, at + BATCH).map(read))
      return queues
    },
    async complete(entry) {
      const node = await unlessCode(engine.client.get(entry.path!), 'COORDINATION_NO_NODE')
      if (node === undefined) return undefined
      const { czxid: token, ephemeralOwner: session, ctimeMs: sinceMs } = node.stat
      return { ...entry, token, session, sinceMs, process: new TextDecoder().decode(node.data) }
    },
    close: () => engine.close(),
  }
}

/** The listing of etcd, PostgreSQL, MySQL or Redis. */
export async function openLockListing(
  url: string,
  tls: TlsOptions | undefined,
  timeoutMs: number,
): Promise<LockListing> {
  const scheme = schemeOf(url, 'lock')
  if (scheme === 'etcd') return etcdListing(engineUrl(url), tls, timeoutMs)
  if (isMysql(url)) return await mysqlListing(engineUrl(url), timeoutMs)
  return await (scheme.startsWith('postgres')
    ? postgresListing(engineUrl(url), timeoutMs)
    : redisListing(engineUrl(url), tls, timeoutMs))
}

function etcdListing(url: string, tls: TlsOptions | undefined, timeoutMs: number): LockListing {
  const engine = openEtcd(url, tls)
  const all = { ...etcdKeysBelow(etcd.ROOT), sort_order: 'ASCEND', sort_target: 'CREATE' }
  return {
    async queues() {
      const queues = new Map<string, ListedEntry[]>()
      for (const stored of (await engine.call<etcd.Range>('kv/range', all, { timeoutMs })).kvs ?? []) {
        const queue = decodeURIComponent(etcdNameBelow(etcd.ROOT, stored.key).split('/')[0]!)
        if (!queues.has(queue)) queues.set(queue, [])
        for (const entry of etcd.entriesOf({ kvs: [stored] }, '0'))
          queues.get(queue)!.push({ ...entry, session: BigInt(stored.lease ?? 0) })
      }
      return queues
    },
    close: () => engine.close(),
  }
}

async function postgresListing(url: string, timeoutMs: number): Promise<LockListing> {
  const named = checkSchemaName('lock', schemaParameterOf(url))
  const engine = await openPostgres(url)
  return {
    async queues() {
      // The first lock creates the tables.
      const schema = await unlessCode(lockSchemaOf(engine, named, false, ['select']), 'ENGINE_TABLE_MISSING')
      if (schema === undefined) return new Map()
      const rows = await engine.query<{ queue: string; places: string }>(lockStatements(schema).listAll, [], {
        timeoutMs,
      })
      return new Map(rows.map(({ queue, places }) => [queue, listedOf(JSON.parse(places))]))
    },
    close: () => engine.close(),
  }
}

async function mysqlListing(url: string, timeoutMs: number): Promise<LockListing> {
  const engine = await openMysql(url, 1)
  return {
    async queues() {
      try {
        const queues = await listMysqlQueues(engine, timeoutMs)
        return new Map([...queues].map(([queue, entries]) => [queue, listedOf(entries)]))
      } catch (error) {
        // The first lock creates the tables.
        if (classifySqlError('mysql', Object(error).cause) !== 'missing-table') throw error
        return new Map()
      }
    },
    close: () => engine.close(),
  }
}

/** A token is the server's time of the enqueue, in microseconds. */
function listedOf(entries: readonly StoredEntry[]): readonly ListedEntry[] {
  return entries.map((entry) => ({
    ...entry,
    token: BigInt(entry.token),
    sinceMs: Math.floor(Number(entry.token) / 1_000),
  }))
}

async function redisListing(
  url: string,
  tls: TlsOptions | undefined,
  timeoutMs: number,
): Promise<LockListing> {
  const engine = await openRedis(url, tls)
  return {
    async queues() {
      const queues = new Map<string, readonly ListedEntry[]>()
      const read = async (places: string): Promise<void> => {
        const queue = places.slice('fenbu:{'.length, -'}:places'.length)
        const keys = keysOf(queue).slice(0, 2)
        queues.set(queue, redisEntriesOf(await engine.run(READ_QUEUE, keys, [], { timeoutMs })))
      }
      for await (const found of engine.scan('fenbu:{*}:places', { timeoutMs }))
        await Promise.all(found.map(read))
      return queues
    },
    close: () => engine.close(),
  }
}
