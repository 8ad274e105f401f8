export { isFenbuError } from '../platform/base/index.ts'
export { Consume, Provide, Subscribe } from './decorators.ts'
export type { FenbuFeatureOptions } from './feature.ts'
export { FenbuHealthIndicator, type FenbuHealthResult } from './health-indicator.ts'
export {
  FENBU_APP,
  FENBU_INBOX,
  FENBU_LOCKS,
  FENBU_OUTBOX,
  FENBU_TRANSACTIONS,
  FENBU_WORKFLOWS,
  InjectFenbu,
  InjectInbox,
  InjectLocks,
  InjectOutbox,
  InjectQueue,
  InjectService,
  InjectStep,
  InjectTopic,
  InjectTransactions,
  InjectWorkflows,
  queueToken,
  serviceToken,
  stepToken,
  topicToken,
} from './injection.ts'
export {
  FenbuModule,
  type FenbuModuleAsyncOptions,
  type FenbuModuleOptions,
} from './module.ts'
export type { FenbuOptionsFactory } from './options-factory.ts'
export type { FenbuRequest } from './pipeline/request.ts'
export { RemoteErrorFilter } from './remote-error-filter.ts'
export type { FenbuWorkflowsOptions } from './workflows/provider.ts'
export { Schedule } from './workflows/schedules.ts'
