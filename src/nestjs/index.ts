export { isFenbuError } from '../platform/base/index.ts'
export { Consume, Provide, Subscribe } from './decorators.ts'
export { FenbuHealthIndicator, type FenbuHealthResult } from './health-indicator.ts'
export {
  FENBU_APP,
  FENBU_INBOX,
  FENBU_LOCKS,
  FENBU_OUTBOX,
  InjectFenbu,
  InjectInbox,
  InjectLocks,
  InjectOutbox,
  InjectQueue,
  InjectService,
  InjectTopic,
  queueToken,
  serviceToken,
  topicToken,
} from './injection.ts'
export {
  type FenbuFeatureOptions,
  FenbuModule,
  type FenbuModuleAsyncOptions,
  type FenbuModuleOptions,
} from './module.ts'
