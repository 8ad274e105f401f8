export { connect, type LeaseOf, type LocksTarget } from './connect.ts'
export {
  type FencingToken,
  isCovered,
  LOCK_ERRORS,
  type LockErrorCode,
  lockError,
  type SharedCounter,
} from './core/index.ts'
export { type FencedLease, fenced, type Lease } from './lease.ts'
export type { JointLease, Locks } from './locks.ts'
export { MemoryFence } from './memory-fence.ts'
export { LOCK_DEFAULTS, type LockOptions, type LocksOptions } from './options.ts'
export { callFence, FENCE_METADATA, fenceMetadata } from './rpc-fence.ts'
export { type ExecuteSql, type SqlDialect, SqlFence, type SqlFenceOptions } from './sql-fence.ts'
export type { WorkerNumber, WorkerOptions } from './worker-number.ts'
