import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Cluster } from '../model.ts'
import type { FaultDecisions } from './fault-decisions.ts'
import type { MessageNetwork } from './message-network.ts'
import type { Scheduler, SimulatedEvent } from './scheduler.ts'
import type { Watch } from './trace-event.ts'

/** The objects that the nodes of a run share. */
export interface RunEnvironment {
  readonly scheduler: Scheduler
  readonly decisions: FaultDecisions
  readonly network: MessageNetwork
  readonly cluster: Cluster
  /** Seed of the nodes' own randomness. */
  readonly seed: number
  readonly tickMicros: number
  /** Restart delay after a crash without a planned duration. */
  readonly restartMicros: number
  readonly watch: Watch | undefined
  answered(request: number, outcome: Outcome, value: unknown): void
  /** Called after each input that a node has handled, even if it crashed during it. */
  stepped(event: SimulatedEvent, isAlive: boolean): void
  /** Increments a coverage counter. */
  saw(counter: string): void
}
