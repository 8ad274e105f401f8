// Exports for other modules of fenbu; not part of the public API.
export { mqClientError } from './errors.ts'
