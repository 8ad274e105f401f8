import type { Connection, MemoryBudget } from '../../platform/host/index.ts'
import type { Metrics } from '../../platform/telemetry/index.ts'
import type { Hello, ServiceTable } from '../core/index.ts'
import type { ResolvedCompressionOptions } from '../transport/compression-options.ts'
import type { MemoryUsage } from '../transport/memory-usage.ts'
import type { RpcWorld } from '../world.ts'
import type { Authenticate, PrincipalOf } from './auth/authentication.ts'
import type { Invoker } from './call/invoker.ts'
import type { ResolvedKeepaliveOptions } from './connection/connection-limits.ts'
import type { ResolvedServerLimits } from './limits.ts'

/** A connection as seen by its provider. */
export interface ProviderConnection {
  /** Current memory usage. */
  readonly load: MemoryUsage
  /** True if it may still make calls during the first phase of a drain. */
  readonly isExempt: boolean
  drain(): void
}

/** Memory budgets for the messages of all connections of a provider. */
export interface MessageBudgets {
  /** Incomplete messages, and messages that handlers have not read. */
  readonly incoming: MemoryBudget
  /** Messages that clients have not read. */
  readonly outgoing: MemoryBudget
}

/** State shared by the connections of a provider. */
export interface ProviderState {
  readonly world: RpcWorld
  readonly hello: Hello
  readonly limits: ResolvedServerLimits
  readonly services: ServiceTable
  readonly connections: Set<ProviderConnection>
  readonly invoker: Invoker
  readonly keepalive: ResolvedKeepaliveOptions
  readonly messages: MessageBudgets
  readonly authenticate: Authenticate | undefined
  readonly principalOf: PrincipalOf
  readonly compression: ResolvedCompressionOptions | undefined
  /** The metric sources served at `/metrics`. */
  readonly metrics: Metrics
  drainMs: number
  /** Selects the connections that may still call during the first phase of a drain. */
  isExempt: ((connection: Connection) => boolean) | undefined
}
