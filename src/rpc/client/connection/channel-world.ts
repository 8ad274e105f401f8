import type { MemoryBudget } from '../../../host/index.ts'
import type { Codec, Hello } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { ResolvedClientOptions } from '../options.ts'

/** What all channels of a client share. */
export interface ChannelWorld extends RpcWorld {
  readonly options: ResolvedClientOptions
  readonly hello: Hello
  readonly codec: Codec
  /** What answers and streams of all connections may hold while they are not whole or not read. */
  readonly messages: MemoryBudget
}
