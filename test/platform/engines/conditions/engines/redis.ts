import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../../../../free-port.ts'
import { startRealRedis } from '../../../../interop/real-redis.ts'
import {
  command,
  startRealRedisCluster,
  startRealSentinel,
  untilReply,
} from '../../../../interop/real-redis-topologies.ts'
import { CLIENT_TLS, redisTlsSettings } from '../../certificates.ts'
import { startRelay } from '../../relay.ts'
import { rightsOf } from '../rights.ts'
import { behindRelay, behindTlsProxy, commonConditions, type EngineTable } from '../suite.ts'
import { eventually, notYetUnless } from '../waiting.ts'

const DURABLE = ['--appendonly', 'yes', '--appendfsync', 'always']

const FULL = { refused: ['log in', 'create session', 'acquire', 'register', 'set rules'], reason: /OOM/ }

async function start(own, settings = [], build = undefined) {
  const redis = own(await startRealRedis([...DURABLE, ...settings], build))
  await command(redis.port, 'hset', 'fenbu:id', 'format', '1')
  return redis
}

export const REDIS: EngineTable = {
  name: 'Redis',
  modules: ['sessions', 'takeover', 'locks', 'ids', 'registry', 'rules', 'limits'],
  conditions: {
    ...commonConditions(start),
    'full store': {
      ...FULL,
      async start(own) {
        const { url, port } = await start(own)
        return { url, ...setting([port], 'maxmemory', 1) }
      },
    },
    'read-only store': {
      reason: /READONLY|it replicates/,
      refused: ['load session'],
      reports: ['registry', 'limits'],
      async start(own) {
        const { url, port } = await start(own)
        const replicaOf = (...primary) => command(port, 'replicaof', ...primary)
        return { url, begin: () => replicaOf('127.0.0.1', port), end: () => replicaOf('no', 'one') }
      },
    },
    'lagging standby': 'Replication is asynchronous, so a replica that lags loses acknowledged writes.',
    'planned failover': {
      without: ['ids'],
      async start(own) {
        const { sentinelUrl, ports, failOver } = own(await startRealSentinel())
        // A busy machine must not cause a failover of its own.
        await command(ports.sentinel, 'sentinel', 'set', 'shop', 'down-after-milliseconds', 120_000)
        return {
          url: sentinelUrl,
          losesWrites: true,
          replicate: () => replicate(ports.primary, ports.replica),
          failOver: () => failOver().then(() => untilReply(ports.primary, ['role'], /^slave/)),
        }
      },
    },
    compaction: {
      async start(own) {
        const redis = await start(own)
        return { ...(await behindRelay(own, redis)), compact: () => rewrite(redis.port) }
      },
    },
    'documented rights': {
      async start(own) {
        const { url, port } = await start(own)
        return { url, grant: (module) => addUser('Redis', module, url, [port]) }
      },
    },
    'private authority': {
      async start(own) {
        const port = await freePort()
        const { url } = await start(own, redisTlsSettings(port), 'debian')
        return { url: `rediss://127.0.0.1:${port}`, tls: CLIENT_TLS, adminUrl: url }
      },
    },
  },
}

/** The nodes of a Cluster, each of which announces the port of a relay. `relay` controls all relays together. */
async function startRelayedCluster(own) {
  const { ports } = own(await startRealRedisCluster())
  const relays = []
  for (const port of ports) relays.push(own(await startRelay(`redis://127.0.0.1:${port}`)))
  await announce(ports, relays)
  const onAll = (method) => [
    method,
    (...args) => relays.reduce((sum, relay) => sum + relay[method](...args), 0),
  ]
  const methods = ['silence', 'acceptConnections', 'loseReply', 'lostReplies', 'throttle']
  return { url: clusterUrl(relays.map(({ port }) => port)), relay: Object.fromEntries(methods.map(onAll)) }
}

/** Makes each node announce the port of its proxy, and waits until all know them. */
async function announce(ports, proxies) {
  for (const [at, port] of ports.entries())
    await command(port, 'config', 'set', 'cluster-announce-port', proxies[at].port)
  for (const port of ports)
    for (const proxy of proxies) await untilReply(port, ['cluster', 'nodes'], new RegExp(`:${proxy.port}@`))
}

async function startCluster(own, options = {}) {
  const cluster = own(await startRealRedisCluster({ ...options, settings: DURABLE }))
  return { ...cluster, url: clusterUrl(cluster.ports) }
}

const clusterUrl = (ports) => `redis://${ports.map((port) => `127.0.0.1:${port}`).join()}?cluster=true`

export const REDIS_CLUSTER: EngineTable = {
  name: 'Redis Cluster',
  modules: ['sessions', 'takeover', 'locks', 'registry', 'rules', 'limits'],
  conditions: {
    'silent connection': { start: startRelayedCluster },
    'lost reply': { start: startRelayedCluster },
    'slow link': { start: startRelayedCluster, without: ['registry'] },
    restart: {
      async start(own) {
        const { url, servers } = await startCluster(own)
        const onAll = (method) => () => Promise.all(servers.map((server) => server[method]()))
        return { url, kill: onAll('kill'), start: onAll('start') }
      },
    },
    'full store': {
      ...FULL,
      async start(own) {
        const { url, ports } = await startCluster(own)
        return { url, ...setting(ports, 'maxmemory', 1) }
      },
    },
    'read-only store': {
      reason: /NOREPLICAS/,
      reports: ['registry', 'limits'],
      async start(own) {
        const { url, ports } = await startCluster(own)
        return { url, ...setting(ports, 'min-replicas-to-write', 1) }
      },
    },
    'lagging standby': 'Replication is asynchronous, so a replica that lags loses acknowledged writes.',
    'planned failover': {
      async start(own) {
        const { url, ports } = await startCluster(own, { replicas: true })
        // A manual failover that takes more than 5 s is abandoned.
        const promote = (port) =>
          eventually('the promotion', async () => {
            await command(port, 'cluster', 'failover').catch(() => {})
            await sleep(2_000)
            notYetUnless((await command(port, 'role'))[0] === 'master', 'it is a replica')
          })
        return { url, failOver: () => Promise.all(ports.slice(3).map(promote)) }
      },
    },
    compaction: {
      async start(own) {
        const { url, ports } = await startCluster(own)
        return { url, compact: () => Promise.all(ports.map(rewrite)) }
      },
    },
    'documented rights': {
      async start(own) {
        const { url, ports } = await startCluster(own)
        return { url, grant: (module) => addUser('Redis Cluster', module, url, ports) }
      },
    },
    'private authority': {
      async start(own) {
        const { ports } = await startCluster(own)
        const proxies = await Promise.all(
          ports.map((port) => behindTlsProxy(own, `redis://127.0.0.1:${port}`)),
        )
        await announce(ports, proxies)
        const url = clusterUrl(proxies.map(({ port }) => port)).replace('redis:', 'rediss:')
        return { url, tls: CLIENT_TLS, adminTls: CLIENT_TLS }
      },
    },
  },
}

/** Sets a setting of the servers for the time of the condition, and then to 0. */
function setting(ports, name, value) {
  const set = (to) => Promise.all(ports.map((port) => command(port, 'config', 'set', name, to)))
  return { begin: () => set(value), end: () => set(0) }
}

/** Creates the module's user on each server, and returns its URL. */
async function addUser(engine, module, url, ports) {
  const rules = rightsOf(engine, module).flatMap((rights) => rights.split(' '))
  for (const port of ports)
    await command(port, 'acl', 'setuser', module, 'on', '>secret', 'resetchannels', ...rules)
  return url.replace('//', `//${module}:secret@`)
}

/** Rewrites the append-only file, and empties the script cache. */
async function rewrite(port) {
  await command(port, 'bgrewriteaof')
  await command(port, 'script', 'flush')
  await untilReply(port, ['info', 'persistence'], /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/)
}

/** Waits until the replica has every write so far. */
async function replicate(primary, replica) {
  const offsetOf = async (port) =>
    Number(/master_repl_offset:(\d+)/.exec(await command(port, 'info', 'replication'))[1])
  const offset = await offsetOf(primary)
  await eventually('replication', async () => notYetUnless((await offsetOf(replica)) >= offset, 'it lags'))
}
