import { createRequire } from 'node:module'

/** Creates an ioredis client from arguments that can be passed to another process: a `Cluster` if there are `nodes`. */
export function redisClientOf({ nodes, ...options }) {
  const { Cluster, Redis } = createRequire(import.meta.url)('ioredis')
  return (nodes ? new Cluster(nodes, options) : new Redis(options)).on('error', () => {})
}
