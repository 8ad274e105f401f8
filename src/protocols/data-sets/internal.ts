// For the handles of data sets, which `import 'fenbu'` loads without the state machines and codecs.
export * from './data-limits.ts'
export { kvError } from './errors.ts'
