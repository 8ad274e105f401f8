// For the files that other modules load without the rest of RPC.
export { rpcError } from './errors/errors.ts'
export { STATISTICS_SERVICE } from './services/built-in-names.ts'
