import { BUILT_IN_PREFIX } from '../../core/index.ts'
import { deduplicatorOf } from '../deduplication/deduplicator.ts'
import { type ProviderInterceptor, runIntercepted } from './interceptors.ts'
import type { ServerCall } from './server-call.ts'

/** Returns the function that runs a call: through its idempotency key, the interceptors and the handler. */
export function handlerRunner(interceptors: readonly ProviderInterceptor[]): (call: ServerCall) => unknown {
  return (call) => {
    const deduplicator = deduplicatorOf(call)
    if (deduplicator?.covers(call)) return deduplicator.run(call, interceptors)
    if (call.refusal !== undefined) throw call.refusal

    // Built-in services bypass the interceptors, as health checks carry no user.
    if (interceptors.length === 0 || call.service.startsWith(BUILT_IN_PREFIX))
      return call.provided.run(...call.args)
    return runIntercepted(interceptors, call)
  }
}
