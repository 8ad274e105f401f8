import type { Connection, MemoryBudget } from '../../host/index.ts'
import type { ResolvedCompressionOptions } from '../compression-options.ts'
import type { Hello, Metrics, ServiceTable } from '../core/index.ts'
import type { LineLoad } from '../load.ts'
import type { RpcWorld } from '../world.ts'
import type { Authenticate, PrincipalOf } from './authentication.ts'
import type { ResolvedLifeLimits } from './connection-limits.ts'
import type { Invoker } from './invoker.ts'
import type { ResolvedServerLimits } from './limits.ts'

/** What its provider needs of a connection. */
export interface ProviderConnection {
  /** What it holds now. */
  readonly load: LineLoad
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
  readonly life: ResolvedLifeLimits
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
