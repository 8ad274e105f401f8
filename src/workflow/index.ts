export { isFenbuError } from '../platform/base/index.ts'
export type { WorkflowErrorCode } from './core/index.ts'
export type {
  ActionCall,
  AttemptOptions,
  ChildWorkflow,
  ContinueOptions,
  Flow,
  FlowCall,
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
export type { ChildOutcome, OperationStatus, RunError, RunState, RunStatus, SignalStatus } from './status.ts'
export type {
  ResultOptions,
  RunId,
  ScheduledJob,
  SignalOptions,
  StartOptions,
  Tick,
  TriggerOptions,
  Workflow,
  WorkflowRuns,
  Workflows,
} from './workflows.ts'
