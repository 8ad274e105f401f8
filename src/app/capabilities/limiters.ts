import type { LimitStore } from '../../governance/index.ts'
import { RateLimiters } from '../../governance/shared.ts'
import type { App } from '../app.ts'
import { appError } from '../errors.ts'

/** Implements `App.limiter`. */
export function appLimiter(store: LimitStore | undefined, allowEviction: boolean): App['limiter'] {
  const storeFor = (name: string): LimitStore => {
    if (store !== undefined) return store
    throw appError(
      'APP_NOT_CONNECTED',
      `limiter ${name} has no store: name Redis or a fenbu server in connect({ limits: URL, … }), or pass shared: false to count in each process on its own`,
    )
  }
  const limiters = new RateLimiters(storeFor, allowEviction)
  return (name, options) => limiters.create(name, options)
}
