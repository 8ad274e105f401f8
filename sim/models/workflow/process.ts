import type { Host, RandomSource, Run } from '../../simulator/index.ts'
import type { Connections } from './connections.ts'
import type { Ledger } from './ledger.ts'
import type { WorkflowTypes } from './workflow-types.ts'
import type { WriteCoverage } from './write-coverage.ts'

/** The environment of one incarnation of an application's process. */
export interface Process {
  readonly host: Host<WorkflowTypes>
  readonly simulation: Run<WorkflowTypes>
  readonly random: RandomSource
  readonly connections: Connections
  readonly ledger: Ledger
  readonly coverage: WriteCoverage
  /** Returns the number under which the barrier model knows the key of a step. */
  subjectOf(key: string): number
}
