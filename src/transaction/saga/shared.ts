// For `fenbu/workflow`, whose steps reach the same barrier as those of a saga. This file loads no transaction manager.
export type { TransactionContext } from '../run/context.ts'
export { runStep } from './running-step.ts'
