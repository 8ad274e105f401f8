export { isFenbuError } from '../platform/base/index.ts'
export * from './client/index.ts'
export * from './internal.ts'
