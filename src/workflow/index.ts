export { isFenbuError } from '../platform/base/index.ts'
export type {
  SignalSchemas,
  WorkflowContract,
  WorkflowInputOf,
  WorkflowReturnOf,
} from './contract.ts'
export type { WorkflowErrorCode } from './core/index.ts'
export { type DefineWorkflowOptions, defineWorkflow } from './define-workflow.ts'
export type {
  ActionCall,
  AttemptOptions,
  ChildContract,
  ChildWorkflow,
  ContinueOptions,
  Flow,
  FlowCall,
  FlowOf,
  FlowTransactionOptions,
  StepOptions,
  WaitOptions,
} from './flow.ts'
export { openWorkflows } from './open.ts'
export type {
  DefineOptions,
  HandleOptions,
  PerKeyOptions,
  ScheduleOptions,
  WorkflowsOptions,
} from './options.ts'
export type { RunSummary } from './run-report.ts'
export type {
  ChildOutcome,
  OperationStatus,
  RunCounts,
  RunError,
  RunState,
  RunStatus,
  SignalStatus,
} from './status.ts'
export type {
  ListOptions,
  ResultOptions,
  RunId,
  RunPage,
  ScheduledJob,
  SignalOptions,
  StartOptions,
  Tick,
  TriggerOptions,
  WatchOptions,
  Workflow,
  WorkflowOf,
  WorkflowRuns,
  Workflows,
} from './workflows.ts'
