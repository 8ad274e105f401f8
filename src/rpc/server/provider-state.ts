import type { Connection, MemoryBudget } from '../../host/index.ts'
import type { Metrics } from '../../telemetry/index.ts'
import type { Hello, ServiceTable } from '../core/index.ts'
import type { ResolvedCompressionOptions } from '../transport/compression-options.ts'
import type { MemoryUsage } from '../transport/memory-usage.ts'
import type { RpcWorld } from '../world.ts'
import type { Authenticate, PrincipalOf } from './auth/authentication.ts'
import type { Invoker } from './call/invoker.ts'
import type { ResolvedKeepaliveOptions } from './connection/connection-limits.ts'
import type { ResolvedServerLimits } from './limits.ts'

/** What its provider needs of a connection. */
export interface ProviderConnection {
  /** What it holds now. */
  readonly load: MemoryUsage
  /** Its client is told to go elsewhere. */
  readonly isExempt: boolean
  drain(): void
}

/** What messages of all connections of one provider may hold. */
export interface MessageBudgets {
  /** Not whole, or not read by handlers. */
  readonly incoming: MemoryBudget
  /** Not taken by callers. */
  readonly outgoing: MemoryBudget
}

/** What the connections of one provider share. */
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
  /** What this process measures; who governs calls adds its own. */
  readonly metrics: Metrics
  drainMs: number
  /** Selects the connections that may still call during the first phase of a drain. */
  isExempt: ((connection: Connection) => boolean) | undefined
}
