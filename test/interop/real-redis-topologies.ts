import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { vi } from 'vitest'
import { freePort } from '../free-port.ts'
import { engineFolder } from './engine-folder.ts'
import { startEngine } from './engine-process.ts'
import { startRealRedis } from './real-redis.ts'

const host = '127.0.0.1'
const SYNC_AT_ONCE = ['--repl-diskless-sync-delay', '0']
const SLOTS = 16_384

/** Sends one command over a connection of its own. */
export function command(port: number, ...[name, ...args]) {
  const client = new Redis(port, host)
  return client.call(name, ...args).finally(() => client.disconnect())
}

export function untilReply(port: number, args, pattern: RegExp) {
  const matches = async () => pattern.test(String(await command(port, ...args)))
  return vi.waitUntil(matches, { timeout: 60_000, interval: 100 })
}

/** A primary, its replica and one Sentinel. `client` holds the options of an ioredis client. */
export async function startRealSentinel() {
  const primary = await startRealRedis(SYNC_AT_ONCE, 'debian')
  const replica = await startRealRedis([...SYNC_AT_ONCE, '--replicaof', host, String(primary.port)], 'debian')
  await untilReply(replica.port, ['info', 'replication'], /master_link_status:up/)
  const folder = await engineFolder('sentinel')
  const [port, file] = [await freePort(), join(folder, 'sentinel.conf')]
  await writeFile(
    file,
    `port ${port}\nbind ${host}\ndir ${folder}\nsentinel monitor shop ${host} ${primary.port} 1\nsentinel down-after-milliseconds shop 3000\n`,
  )
  const sentinel = await startEngine('/usr/bin/redis-server', [file, '--sentinel'], (output) =>
    output.includes('+slave'),
  )
  return {
    url: primary.url,
    client: { sentinels: [{ host, port }], name: 'shop' },
    /** The URL that finds the primary through the Sentinel. */
    sentinelUrl: `redis://${host}:${port}?sentinel=shop`,
    ports: { sentinel: port, primary: primary.port, replica: replica.port },
    primaryOf: async () => primary,
    /** Runs `SENTINEL FAILOVER`, and resolves when the Sentinel has announced the replica as the primary. */
    async failOver() {
      // The Sentinel refuses until it has read the replica's `info`.
      await vi.waitFor(() => command(port, 'sentinel', 'failover', 'shop'), {
        timeout: 60_000,
        interval: 100,
      })
      await untilReply(port, ['sentinel', 'master', 'shop'], new RegExp(`port,${replica.port},`))
    },
    async stop() {
      await Promise.all([sentinel.end(), primary.stop(), replica.stop()])
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** A Redis Cluster of three primaries, each with a replica if asked. `client` holds the arguments of an ioredis `Cluster`. */
export async function startRealRedisCluster({ replicas = false, settings = [] as string[] } = {}) {
  const start = async () => {
    const bus = await freePort()
    const clustered = [
      '--cluster-enabled',
      'yes',
      '--cluster-port',
      String(bus),
      '--cluster-node-timeout',
      '3000',
    ]
    return { bus, ...(await startRealRedis([...SYNC_AT_ONCE, ...clustered, ...settings], 'debian')) }
  }
  const servers = []
  while (servers.length < (replicas ? 6 : 3)) servers.push(await start())
  const primaries = servers.slice(0, 3)
  const firstSlot = (at) => Math.floor((SLOTS * at) / 3)
  for (const [at, { port }] of primaries.entries())
    await command(port, 'cluster', 'addslotsrange', firstSlot(at), firstSlot(at + 1) - 1)
  for (const [at, { port }] of servers.entries())
    for (const other of servers.slice(0, at))
      await command(port, 'cluster', 'meet', host, other.port, other.bus)
  for (const { port } of servers) await untilReply(port, ['cluster', 'info'], /cluster_state:ok/)
  for (const [at, { port }] of servers.slice(3).entries()) {
    const id = await command(primaries[at].port, 'cluster', 'myid')
    await command(port, 'cluster', 'replicate', id)
    await untilReply(port, ['info', 'replication'], /master_link_status:up/)
    for (const each of servers) await untilReply(each.port, ['cluster', 'nodes'], new RegExp(`slave ${id}`))
  }
  return {
    url: servers[0].url,
    /** The primaries, and then their replicas. */
    servers,
    ports: servers.map(({ port }) => port),
    client: { nodes: primaries.map(({ port }) => ({ host, port })) },
    async primaryOf(key: string) {
      const slot = await command(servers[0].port, 'cluster', 'keyslot', key)
      return primaries.findLast((_, at) => firstSlot(at) <= slot)
    },
    async stop() {
      await Promise.all(servers.map((server) => server.stop()))
    },
  }
}
