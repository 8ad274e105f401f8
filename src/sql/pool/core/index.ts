// Admits work that holds a pooled connection and needs another, so that its holders cannot deadlock.
export { ConnectionHolder, type Permit } from './holder.ts'
export { PoolAdmission } from './pool-admission.ts'
