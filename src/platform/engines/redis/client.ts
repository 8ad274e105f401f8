import { optionError } from '../../base/index.ts'

/** The part of an `ioredis` client that fenbu uses: a `Redis`, with or without sentinels, or a `Cluster`. */
export interface RedisClient {
  readonly isCluster?: boolean
  readonly status?: string
  readonly options?: { readonly keyPrefix?: string | undefined; readonly db?: number | undefined }
  eval(script: string, keys: number, ...args: string[]): Promise<unknown>
  evalsha(sha1: string, keys: number, ...args: string[]): Promise<unknown>
  config(subcommand: 'GET', name: string): Promise<unknown>
  ping(): Promise<unknown>
  select(db: number): Promise<unknown>
  info(section: string): Promise<string>
  /** Creates another client with the same options. */
  duplicate(): RedisClient
  subscribe(channel: string): Promise<unknown>
  unsubscribe(channel: string): Promise<unknown>
  on(event: 'message', listener: (channel: string, message: string) => void): unknown
  on(event: 'error' | 'connect' | 'ready' | 'close' | 'end', listener: (error?: unknown) => void): unknown
  off?(event: 'end', listener: () => void): unknown
  disconnect(): void
}

/** Throws `OPTION_INVALID` unless the value is an `ioredis` client. */
export function checkRedisClient(where: string, client: unknown): RedisClient {
  // Only the `redis` package has this spelling, also in its legacy mode.
  const { duplicate, evalSha } = (client ?? {}) as {
    readonly duplicate?: unknown
    readonly evalSha?: unknown
  }
  if (typeof duplicate === 'function' && evalSha === undefined) return client as RedisClient
  const found = evalSha === undefined ? 'not an ioredis client' : 'a client of the redis package (node-redis)'
  throw optionError(
    'OPTION_INVALID',
    `${where}: redis is ${found}; pass an ioredis client, or install ioredis and pass the URL instead, such as redis://cache:6379`,
  )
}
