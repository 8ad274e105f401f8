export { AsyncContext, runDetached } from './async-context.ts'
export { callListener } from './listener.ts'
