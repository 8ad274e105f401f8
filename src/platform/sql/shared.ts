// For `fenbu/dal`, which loads the rest only if it has transactions across shards.
export { txError } from './errors.ts'
export { classify } from './guards/transaction-control.ts'
export { missingTable } from './tables/definitions.ts'
