import {
  type AsyncClosable,
  abortable,
  BackgroundTask,
  checkKnownOptions,
  describeProblem,
  invalidOption,
  isFenbuError,
  normalizeUrl,
  type Outcome,
  optionError,
  shownError,
  TIMER_MS_MAX,
  wholeNumberOption,
  withoutCredentials,
} from '../../platform/base/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import { nodeTaskWorld } from '../../platform/host/internal.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { type Grant, governanceError, isShared, type ResolvedLimitOptions } from '../core/index.ts'
import type { BucketStore, PermitRequest } from './bucket-store.ts'
import { WINDOW_BACKLOG_MAX, WindowQueues } from './window-queues.ts'
import type { WindowStore } from './window-store.ts'

export interface LimitStoreOptions {
  /** Enables TLS for `fenbu:`, and configures it for `rediss:`. */
  readonly tls?: TlsOptions
  /**
   * Timeout of a request, in ms, after which the store counts as down. Default 500. A call that finds no permit in its
   * process waits up to this long, so keep it below the timeout of the calls.
   */
  readonly timeoutMs?: number
}

/** The store of cluster-wide rate limits. */
export interface LimitStore extends AsyncClosable {
  /** Without credentials. */
  readonly url: string
  /** The error of a failed request, while some limits follow their `whenStoreDown`; otherwise undefined. */
  readonly problem: Error | undefined
  /** Resolves once the store has answered. Default time limit 5,000 ms, after which the store counts as down. */
  ready(options?: {
    /** Longest wait, in ms. Default 5,000. */
    readonly timeoutMs?: number
    /** Aborting ends the wait, and rejects with the signal's reason. */
    readonly signal?: AbortSignal
  }): Promise<void>
}

const TIMEOUT_MS_DEFAULT = 500
const READY_TIMEOUT_MS = 5_000
/** Delay before the first probe of a store that is down, which is also the initial backoff, and the longest backoff, in ms. */
const PROBE_DELAY_MS = 500
const BACKOFF_MS_MAX = 2_000
/** Timeout of a probe's request, and deadline of the probe, which may also load the driver, in ms. */
const PROBE_TIMEOUT_MS = 2_000
const RUN_TIMEOUT_MS = 10_000
/** Least time between two warnings, in ms. A slow store may fail and recover many times a minute. */
const WARNING_GAP_MS = 60_000

/**
 * Creates the store of cluster-wide rate limits at a `redis:` or `fenbu:` URL. It connects on first use, or in `ready`.
 *
 * ```ts
 * const limitStore = openLimitStore('redis://cache')
 * const limit = {
 *   type: 'token-bucket',
 *   perSecond: 50,
 *   shared: { name: 'sms', whenStoreDown: 'reject' },
 * } as const
 * const guard = govern({ limit, limitStore })
 * ```
 */
export function openLimitStore(given: string | URL, options: LimitStoreOptions = {}): LimitStore {
  const [where, url] = ['openLimitStore', normalizeUrl(given)]
  checkKnownOptions(where, options, ['tls', 'timeoutMs'])
  if (typeof url !== 'string' || !/^(?:fenbu|rediss?|valkeys?):/.test(url))
    throw invalidOption(where, 'url', withoutCredentials(String(url)), 'a URL of Redis or of a fenbu server')
  const timeoutMs = wholeNumberOption(
    where,
    'timeoutMs',
    options.timeoutMs,
    TIMEOUT_MS_DEFAULT,
    1,
    TIMER_MS_MAX,
  )
  const open = async (): Promise<BucketStore> =>
    (await import('./open-buckets.ts')).openBuckets(url, options.tls ? { tls: options.tls } : {})
  return new PermitSource(withoutCredentials(url), open, timeoutMs)
}

/** Validates the option `limitStore`. */
export function limitStoreOption(where: string, given: unknown): LimitStore | undefined {
  if (given === undefined || typeof (given as PermitSource | null)?.take === 'function')
    return given as LimitStore | undefined
  throw invalidOption(where, 'limitStore', given, 'a store of openLimitStore(url), or app.limitStore')
}

/** Throws `OPTION_INVALID` if one of the limits is shared, and there is no store. */
export function checkLimitStore(
  where: string,
  limits: readonly ResolvedLimitOptions[] | undefined,
  store: LimitStore | undefined,
): void {
  const limit = limits?.find(isShared)
  if (limit === undefined || store !== undefined) return
  throw optionError(
    'OPTION_INVALID',
    `${where}: the shared limit ${limit.shared.name} has no store; name Redis or a fenbu server in connect({ limits: URL }), or pass the option limitStore`,
  )
}

/** Implements `LimitStore`: sends the requests of all limits, and knows which shards of the store are down. */
export class PermitSource implements LimitStore {
  readonly url: string
  /** Monotonic clock, in ms. */
  readonly now: () => number
  readonly #open: () => Promise<BucketStore>
  readonly #timeoutMs: number
  #buckets: Promise<BucketStore> | undefined
  /** The value of `#buckets`, once it has one. */
  #store: BucketStore | undefined
  /** The shards that are down, each with its latest error and one of its buckets. Only a Redis Cluster has more than one shard. */
  readonly #down = new Map<string, { error: Error; readonly bucket: string }>()
  readonly #queues = new WindowQueues()
  /** The number of requests of limiters that each shard has answered. */
  readonly #answers = new Map<string, number>()
  /** Probes the shards that are down, so that no call waits for them. */
  readonly #prober = new BackgroundTask(nodeTaskWorld, {
    run: (signal) => abortable(this.#probe(), signal),
    timeoutMs: RUN_TIMEOUT_MS,
    backoffMs: PROBE_DELAY_MS,
    backoffMsMax: BACKOFF_MS_MAX,
    // `problem` reports the failures.
    reporter: { failed() {}, recovered() {} },
  })
  #isClosed = false
  #warnedMs = Number.NEGATIVE_INFINITY

  constructor(
    url: string,
    open: () => Promise<BucketStore>,
    timeoutMs: number,
    now: () => number = () => performance.now(),
  ) {
    this.url = url
    this.now = now
    this.#open = open
    this.#timeoutMs = timeoutMs
  }

  get problem(): Error | undefined {
    return this.#down.values().next().value?.error
  }

  /** True if the bucket's shard has failed a request, and has answered none since. */
  isDown(bucket: string): boolean {
    return this.#down.size > 0 && this.#down.has(this.#shardOf(bucket))
  }

  async ready(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<void> {
    const store = await this.#opened()
    try {
      await store.ready({ timeoutMs: READY_TIMEOUT_MS, ...options })
    } catch (error) {
      if (!options.signal?.aborted) this.#failed('', error as Error)
      throw error
    }
  }

  /** Never rejects: the result is undefined if the store is down. */
  async take(request: PermitRequest): Promise<Grant | undefined> {
    try {
      const grant = await (await this.#opened()).take(request, this.#timeoutMs)
      if (this.#down.size > 0) this.#down.delete(this.#shardOf(request.bucket))
      return grant
    } catch (error) {
      this.#failed(request.bucket, error as Error)
      return undefined
    }
  }

  /**
   * Runs a limiter's request on one window, and rejects at once if the window's shard is down. A caller's timeout can only
   * lengthen that of the request, so that an impatient caller does not make the store count as down.
   */
  async onWindow<Result>(
    window: string,
    callerTimeoutMs: number | undefined,
    request: (windows: WindowStore, timeoutMs: number) => Promise<Result>,
  ): Promise<Result> {
    if (this.#queues.isFull(window))
      throw governanceError(
        'GOVERNANCE_OVERLOADED',
        `${WINDOW_BACKLOG_MAX} calls of a limiter are waiting for this key`,
      )
    return await this.#queues.run(window, () =>
      this.#request(window, Math.max(this.#timeoutMs, callerTimeoutMs ?? 0), request),
    )
  }

  async #request<Result>(
    window: string,
    timeoutMs: number,
    request: (windows: WindowStore, timeoutMs: number) => Promise<Result>,
  ): Promise<Result> {
    const { windows } = await this.#opened()
    const shard = this.#shardOf(window)
    const failure = this.#down.get(shard)
    if (failure !== undefined) throw this.#unavailable('is down', failure.error, 'not-executed')

    const answersBefore = this.#answers.get(shard)
    try {
      const result = await request(windows, timeoutMs)
      this.#answers.set(shard, (this.#answers.get(shard) ?? 0) + 1)
      return result
    } catch (error) {
      // In these two cases the store still serves other requests.
      if (isFenbuError(error, 'ENGINE_EVICTS')) throw error
      if (windows.isFull(error)) throw this.#unavailable('is full', error, 'not-executed')

      // A shard that has answered others meanwhile is only busy.
      const isDown = this.#answers.get(shard) === answersBefore
      if (isDown) this.#failed(window, error as Error)
      const outcome = isFenbuError(error) ? error.outcome : 'unknown'
      throw this.#unavailable(isDown ? 'is down' : 'has failed a request', error, outcome)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#prober.stop()
    // A failure to open has been reported as `problem`, or to the caller of `ready`.
    await (await this.#buckets?.catch(() => undefined))?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #unavailable(state: string, cause: unknown, outcome: Outcome): Error {
    const message = `the limit store ${this.url} ${state}: ${shownError(cause)}`
    return governanceError('GOVERNANCE_STORE_UNAVAILABLE', message, { cause, outcome })
  }

  #failed(bucket: string, error: Error): void {
    this.#down.set(this.#shardOf(bucket), { error, bucket })
    this.#prober.schedule(PROBE_DELAY_MS)

    if (this.#isClosed || this.now() - this.#warnedMs < WARNING_GAP_MS) return
    this.#warnedMs = this.now()
    warn(
      `the limit store ${this.url} cannot be used, so shared limits follow whenStoreDown until it recovers: ${describeProblem(error)}`,
      { type: 'FenbuLimitStore' },
    )
  }

  /** Rejects while any shard stays down. */
  async #probe(): Promise<undefined> {
    const probes = [...this.#down].map(async ([shard, failure]) => {
      try {
        await (await this.#opened()).probe(PROBE_TIMEOUT_MS, failure.bucket)
        this.#down.delete(shard)
      } catch (error) {
        failure.error = error as Error
      }
    })
    await Promise.all(probes)
    if (this.problem !== undefined) throw this.problem
  }

  #shardOf(bucket: string): string {
    return this.#store?.shardOf?.(bucket) ?? ''
  }

  #opened(): Promise<BucketStore> {
    if (this.#isClosed) throw governanceError('GOVERNANCE_CLOSED', `the limit store ${this.url} was closed`)
    this.#buckets ??= this.#open().then((store) => (this.#store = store))
    return this.#buckets
  }
}
