// Not in `internal.ts`, which the RPC client and server load.
export { RateLimiters } from './shared-limits/rate-limiter.ts'
