export { AsyncContext, runDetached } from './async-context.ts'
