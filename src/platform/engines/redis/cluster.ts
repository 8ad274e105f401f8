// The shards of a Redis Cluster fail independently. This file keeps the failure of one from the commands to the others.
import type { Address } from '../../host/index.ts'
import { withinTime } from '../time-limit.ts'
import type { RedisClient } from './client.ts'

const SLOTS = 16_384
/** A hash tag from each third of the slots. */
const SPREAD_TAGS = ['a', 'b', 'c']
/** Hash tags among which a key for each shard is looked for. */
const SAMPLED_TAGS = 1_000

/** The driver's connection to one node of a Cluster. */
interface ClusterNode extends RedisClient {
  readonly options: RedisClient['options'] & Address & { readonly password?: string | null }
}

/** The part of the driver's `Cluster` that other clients lack. */
interface Cluster {
  readonly options: { readonly redisOptions?: { readonly password?: string } }
  /** The addresses that serve each slot, the primary first. Empty until the client has connected. */
  readonly slots: readonly (readonly string[] | undefined)[]
  nodes(role: 'master'): readonly ClusterNode[]
  refreshSlotsCache(done: (error?: Error | null) => void): void
  once(event: 'ready', listener: () => void): unknown
}

const asCluster = (client: RedisClient): Cluster => client as unknown as Cluster

/** One wait for each client that is connecting, so that its listeners do not grow with the number of calls. */
const connecting = new WeakMap<RedisClient, Promise<void>>()

/** Overrides for every `Cluster` that fenbu creates. */
export function ownClusterOptions(options: object | undefined): object {
  const { redisOptions } = (options ?? {}) as { readonly redisOptions?: object }
  return {
    lazyConnect: true,
    enableOfflineQueue: true,
    enableAutoPipelining: false,
    // The ready check would wait for one random node, and a silent node would take seconds to disconnect.
    enableReadyCheck: false,
    redisOptions: { ...redisOptions, disconnectTimeout: 0 },
  }
}

/** Resolves with the first primary that answers a ping. The `ping` of a `Cluster` itself asks a random one. */
export async function answeringNode(client: RedisClient): Promise<ClusterNode> {
  // The ping makes the client connect, and fails if the client gives up.
  if (client.status !== 'ready') await Promise.race([client.ping(), untilReady(client)])

  const nodes = asCluster(client).nodes('master')
  return await firstSuccess(nodes.map((node) => node.ping().then(() => node)))
}

/** The connection to each primary of a Cluster. Any other client is its own only primary. */
export async function primariesOf(client: RedisClient): Promise<readonly RedisClient[]> {
  if (!client.isCluster) return [client]
  // The driver forgets a node whose connection has closed, and learns of it again only from the slot map.
  await reloadSlots(client)
  return asCluster(client).nodes('master')
}

/**
 * The address from which a new client can load the slot map without waiting for a silent node. Undefined if no node answers in
 * time, or if the application gives each node its own password, which only its own list of nodes has.
 */
export async function findSeed(client: RedisClient, timeoutMs: number): Promise<Address | undefined> {
  const node = await withinTime(answeringNode(client), { timeoutMs, signal: undefined }).catch(() => {})
  if (!node) return undefined

  const { host, port, password } = node.options
  const commonPassword = asCluster(client).options.redisOptions?.password
  return (password ?? '') === (commonPassword ?? '') ? { host, port } : undefined
}

/** Runs a probe on the key. On a Cluster it runs on keys of several shards that begin with it, and one success is enough. */
export async function onAnyShard(
  { isCluster }: { readonly isCluster: boolean },
  key: string,
  probe: (key: string) => Promise<unknown>,
): Promise<void> {
  const keys = isCluster ? SPREAD_TAGS.map((tag) => `${key}:{${tag}}`) : [key]
  await firstSuccess(keys.map((each) => probe(each)))
}

/** Keys that begin with `key`, one for each shard that the engine knows. A shard with very few slots may get none. */
export function keyOfEachShard(
  engine: { readonly isCluster: boolean; shardOf(key: string): string },
  key: string,
): readonly string[] {
  if (!engine.isCluster) return [key]
  const keys = Array.from({ length: SAMPLED_TAGS }, (_, tag) => `${key}:{${tag}}`)
  return [...new Map(keys.map((each) => [engine.shardOf(each), each])).values()]
}

/** The `host:port` of the key's primary, by the last slot map that the client has loaded. The key includes its prefix. */
export function primaryOf(client: RedisClient, key: string): string | undefined {
  return asCluster(client).slots[slotOf(key)]?.[0]
}

/** Loads the slot map anew. */
export async function reloadSlots(client: RedisClient): Promise<void> {
  await answeringNode(client)
  await new Promise<void>((resolve, reject) =>
    asCluster(client).refreshSlotsCache((error) => (error ? reject(error) : resolve())),
  )
}

/** CRC16 (XMODEM) of the key, or of its hash tag if it has one, as the Redis Cluster specification defines the slot. */
export function slotOf(key: string): number {
  const hashTag = /^[^{]*\{([^}]+)\}/.exec(key)?.[1]
  let crc = 0
  for (const byte of Buffer.from(hashTag ?? key)) {
    crc ^= byte << 8
    for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1) & 0xffff
  }
  return crc % SLOTS
}

/** Like `Promise.any`, but rejects with the first error. */
export function firstSuccess<Value>(attempts: readonly Promise<Value>[]): Promise<Value> {
  return Promise.any(attempts).catch(({ errors }: AggregateError) =>
    Promise.reject(errors[0] ?? new Error('no primary is connected')),
  )
}

function untilReady(client: RedisClient): Promise<void> {
  let ready = connecting.get(client)
  if (ready === undefined) {
    ready = new Promise((resolve) =>
      asCluster(client).once('ready', () => {
        connecting.delete(client)
        resolve()
      }),
    )
    connecting.set(client, ready)
  }
  return ready
}
