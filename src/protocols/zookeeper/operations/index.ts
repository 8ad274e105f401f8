export * from './list.ts'
export { multi } from './multi.ts'
export { multiRead } from './multi-read.ts'
