import type { App } from 'fenbu'

/** The governance statistics of one process, for its outgoing and incoming calls. */
export interface GovernanceStats {
  /** Name of the process. */
  readonly name: string
  readonly called: readonly CalledMethodStats[]
  readonly provided: readonly ProvidedMethodStats[]
}

/** A method that the process calls. */
export interface CalledMethodStats {
  /** `service.method`. */
  readonly method: string
  readonly limit: LimitCount | undefined
  /** One breaker for each instance that was called. */
  readonly breakers: readonly BreakerView[]
}

/** Calls that reached a rate limiter, and those that it rejected. */
export interface LimitCount {
  readonly asked: number
  readonly refused: number
}

export interface BreakerView {
  /** Name and process id. */
  readonly instance: string
  readonly state: 'closed' | 'half-open' | 'open'
  /** Calls and failures in the breaker's window. */
  readonly calls: number
  readonly failures: number
  /** Wall-clock time, in ms, of the next trial call. Present only while the breaker rejects calls. */
  readonly backMs?: number
}

/** A method that the process provides. */
export interface ProvidedMethodStats {
  /** `service.method`. */
  readonly method: string
  /** Calls in flight, and the adaptive concurrency limit. */
  readonly running: number
  readonly most: number
  /** Calls rejected by a rate limit, a bulkhead or the concurrency limit. */
  readonly refused: number
  /** Calls dropped by load shedding. */
  readonly shed: number
}

/** `nameOf`: name and process id of an instance. */
export function governanceStatsOf(
  name: string,
  app: Pick<App, 'status'>,
  nameOf: (instanceId: string) => string,
): GovernanceStats {
  const { called, provided } = app.status.governance
  return {
    name,
    called: called.map(({ service, method, limit, instances }) => ({
      method: `${service}.${method}`,
      limit,
      breakers: instances.flatMap(({ instanceId, breaker }) => {
        if (breaker === undefined) return []
        const { state, calls, failures, retryAfterMs } = breaker
        const back = retryAfterMs > 0 && { backMs: wallClockMs(retryAfterMs) }
        return [{ instance: nameOf(instanceId), state, calls, failures, ...back }]
      }),
    })),
    provided: provided.map(({ service, method, adaptive, refused, shed, tooMany }) => ({
      method: `${service}.${method}`,
      running: adaptive?.inFlight ?? 0,
      most: adaptive?.limit ?? 0,
      refused: refused + tooMany,
      shed,
    })),
  }
}

/** Rounds to half a second, so that an unchanged state serializes identically. */
function wallClockMs(afterMs: number): number {
  return Math.round((Date.now() + afterMs) / 500) * 500
}
