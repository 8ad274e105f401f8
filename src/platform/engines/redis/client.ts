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
