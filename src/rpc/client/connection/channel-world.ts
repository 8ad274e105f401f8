import type { Codec } from '../../../platform/bytes/codec/index.ts'
import type { MemoryBudget } from '../../../platform/host/index.ts'
import type { Registry } from '../../../registry/index.ts'
import type { Hello } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { ResolvedClientOptions } from '../options.ts'
import type { ForeignProtocol } from './foreign-protocol.ts'

/** State shared by all channels of a client. */
export interface ChannelWorld extends RpcWorld {
  readonly options: ResolvedClientOptions
  readonly registry: Registry
  /** Undefined for fenbu's own protocol. */
  readonly foreign?: ForeignProtocol | undefined
  readonly hello: Hello
  readonly codec: Codec
  /** Memory budget for incomplete responses and unread stream messages, over all connections. */
  readonly messages: MemoryBudget
}
