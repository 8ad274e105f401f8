import {
  type BalancerName,
  CALL_TIMEOUT_MS_DEFAULT,
  type ResolvedAdaptiveOptions,
  type ResolvedBreakerOptions,
  type ResolvedRetryBudgetOptions,
} from '../../../src/governance/core/index.ts'

/** The governance features that clients and servers use. */
export interface MeshPolicy {
  readonly balancer: BalancerName
  /** Maximum retries of a call. */
  readonly retries: number
  /** The retry budget of each client. */
  readonly budget: ResolvedRetryBudgetOptions | undefined
  /** The circuit breaker that each client has for each server. */
  readonly breaker: ResolvedBreakerOptions | undefined
  /** The adaptive concurrency limit of each server. Without one, a server queues all calls. */
  readonly adaptive: ResolvedAdaptiveOptions | undefined
  /** Servers drop calls whose deadline has passed, instead of executing them. */
  readonly deadlines: boolean
  /** Clients eject instances that answer with failures. */
  readonly ejection: boolean
  /** Clients give each attempt a full timeout and also retry timeouts. */
  readonly retriesTimeouts: boolean
}

/** The faults of one server. Times are ms from the start of the run. */
export interface ServerFaults {
  readonly fromMs?: number
  readonly untilMs?: number
  /** Factor on its service time. */
  readonly slowness?: number
  /** Share of its calls that fail at once. */
  readonly failing?: number
  /** Connections are alternately down and up for this long, in ms. */
  readonly flappingMs?: number
}

export interface MeshOptions {
  readonly seed: string
  readonly clients: number
  readonly servers: number
  readonly durationMs: number
  /** Only calls started from this time on are measured. */
  readonly measureFromMs: number
  /** Offered load of all clients together, in calls per second. */
  readonly offered: (nowMs: number) => number
  /** Each client calls at even intervals instead of at random, so that bounds can be compared exactly. */
  readonly paced?: boolean
  readonly faults: (server: number) => ServerFaults
  readonly policy: MeshPolicy
}

/**
 * Concurrent calls per server. With a mean (exponential) service time of `SERVICE_MS`, that is 100 calls per second.
 */
export const WORKERS = 4
export const SERVICE_MS = 40
export const CAPACITY_PER_SERVER: number = (WORKERS * 1_000) / SERVICE_MS
/** One-way latency, in ms. */
export const NETWORK_MS = 0.5
/** Deadline of a call over all attempts, in ms. With `retriesTimeouts` it applies to each attempt. */
export const TIMEOUT_MS: number = CALL_TIMEOUT_MS_DEFAULT
