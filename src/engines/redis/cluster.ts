// The shards of a Redis Cluster fail independently. These functions keep one shard's failure from the commands to the others.
import { withinTime } from '../time-limit.ts'

interface Node {
  ping(): Promise<unknown>
  disconnect(): void
}

interface Cluster {
  readonly isCluster?: boolean
  readonly status?: string
  nodes?(role: 'master'): readonly Node[]
}

/** The connections to the primaries of a connected `Cluster`; none for any other client. */
export function primariesOf(client: Cluster): readonly Node[] {
  return (client.isCluster && client.status === 'ready' && client.nodes?.('master')) || []
}

/**
 * Overrides for a `Cluster` that carries renewals. The ready check would wait for one random node, and a silent node would
 * take seconds to disconnect.
 */
export function renewalOptions(options: object | undefined): object {
  const { redisOptions } = (options ?? {}) as { readonly redisOptions?: object }
  return { enableReadyCheck: false, redisOptions: { ...redisOptions, disconnectTimeout: 0 } }
}

/** Disconnects the nodes that do not answer a ping in time. The driver then reloads the slot map and resends their commands. */
export async function disconnectSilent(nodes: readonly Node[], timeoutMs: number): Promise<void> {
  const check = (node: Node): Promise<unknown> =>
    withinTime(node.ping(), { timeoutMs, signal: undefined }).catch(() => node.disconnect())
  await Promise.all(nodes.map(check))
}
