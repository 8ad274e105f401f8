export { isFenbuError } from '../platform/base/index.ts'
export type { TestUser } from './broker-setup.ts'
export { FaultProxy } from './fault-proxy.ts'
export { type MockMethods, mockService } from './mock-service.ts'
export {
  type Faults,
  type SettleOptions,
  startServer,
  type TestFeature,
  type TestServer,
  type TestServerOptions,
} from './start-server.ts'
export { type TestWorkflows, testWorkflows } from './test-workflows.ts'
