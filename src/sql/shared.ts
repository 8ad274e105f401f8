// For `fenbu/dal`, which loads the rest only if it has transactions across shards.
export { txError } from './errors.ts'
export { classify } from './guards/transaction-control.ts'
export { ConnectionHolder, type Permit, PoolAdmission } from './pool/core/index.ts'
export { missingTable } from './schema/definitions.ts'
