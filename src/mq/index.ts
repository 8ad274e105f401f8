export * from './client/index.ts'
export * from './deprecated.ts'
