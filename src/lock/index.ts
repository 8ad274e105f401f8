export { isFenbuError } from '../platform/base/index.ts'
export { connect, type LeaseOf, type LocksTarget } from './connect.ts'
export {
  type FencingToken,
  isTokenCurrent,
  LOCK_ERRORS,
  type LockErrorCode,
  type SharedCounter,
} from './core/index.ts'
export { MemoryFence } from './fence/memory-fence.ts'
export { callFence, FENCE_METADATA, fenceMetadata } from './fence/rpc-fence.ts'
export { type ExecuteSql, type SqlDialect, SqlFence, type SqlFenceOptions } from './fence/sql-fence.ts'
export { type FencedLease, fenced, type Lease } from './lease.ts'
export type { JointLease, Locks } from './locks.ts'
export { LOCK_DEFAULTS, type LockOptions, type LocksOptions } from './options.ts'
export type { WorkerNumber, WorkerOptions } from './worker-id/worker-number.ts'
