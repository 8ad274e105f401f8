import type { App } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import type { RoleOptions } from '../child/role-options.ts'
import type { Topics } from '../domain/topics.ts'
import type { RunFolder } from '../run/run-folder.ts'
import type { Stores } from '../stores/stores.ts'
import type { CallTraceLog } from '../telemetry/call-trace-log.ts'
import type { GovernanceStats } from '../telemetry/governance-stats.ts'

/** The resources that a process shares among its roles. A role does not know whether it runs alone. */
export interface RoleContext {
  readonly options: RoleOptions
  readonly folder: RunFolder
  readonly app: App<Lease>
  readonly topics: Topics
  readonly traces: CallTraceLog
  /** Returns the current governance statistics of the process. */
  guards(): GovernanceStats
  /** Opens the stores on first use. The process closes them. */
  stores(): Promise<Stores>
}

/** A started role. */
export interface RunningRole {
  /** Its address or queue name. */
  readonly url: string
  /** Finishes the work that needs `app`, before `app` is closed. */
  drain?(): Promise<void>
  /** Releases resources after `app` is closed. */
  close?(): Promise<void>
}
