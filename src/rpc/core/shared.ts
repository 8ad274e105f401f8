// For the files that other modules load without the rest of RPC.
export { rpcError } from './errors/errors.ts'
export { CallbackSchema } from './schema/callback-schema.ts'
export { boundedIssue, ISSUES_MAX, issueText } from './schema/input-invalid.ts'
export { STATISTICS_SERVICE } from './services/built-in-names.ts'
