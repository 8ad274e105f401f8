import {
  type AsyncClosable,
  abortable,
  BackgroundTask,
  checkKnownOptions,
  invalidOption,
  normalizeUrl,
  TIMER_MS_MAX,
  wholeNumberOption,
  withoutCredentials,
} from '../../base/index.ts'
import type { TlsOptions } from '../../engines/index.ts'
import { nodeTaskWorld } from '../../host/internal.ts'
import { type Grant, governanceError } from '../core/index.ts'
import type { BucketStore, PermitRequest } from './bucket-store.ts'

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
  /** The error of the last request, while limits follow their `whenStoreDown`; otherwise undefined. */
  readonly problem: Error | undefined
  /** Resolves once the store has answered. Default time limit 5 000 ms. */
  ready(options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal }): Promise<void>
}

const TIMEOUT_MS_DEFAULT = 500
const READY_TIMEOUT_MS = 5_000
/** Delay before the first probe of a store that is down, which is also the initial backoff, and the longest backoff, in ms. */
const PROBE_DELAY_MS = 500
const BACKOFF_MS_MAX = 2_000
/** Timeout of a probe's request, and deadline of the probe, which may also load the driver, in ms. */
const PROBE_TIMEOUT_MS = 2_000
const RUN_TIMEOUT_MS = 10_000

/**
 * Creates the store of cluster-wide rate limits at a `redis:` or `fenbu:` URL. It connects on first use, or in `ready`.
 *
 * ```ts
 * const limitStore = openLimitStore('redis://cache')
 * const limit = { type: 'token-bucket', perSecond: 50, shared: { name: 'sms', whenStoreDown: 'reject' } } as const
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

/** Implements `LimitStore`: sends the requests of all limits, and knows whether the store is down. */
export class PermitSource implements LimitStore {
  readonly url: string
  /** Monotonic clock, in ms. */
  readonly now: () => number
  problem: Error | undefined
  readonly #open: () => Promise<BucketStore>
  readonly #timeoutMs: number
  #buckets: Promise<BucketStore> | undefined
  /** Probes a store that is down, so that no call waits for it. */
  readonly #prober = new BackgroundTask(nodeTaskWorld, {
    run: async (signal) => {
      await abortable((await this.#opened()).probe(PROBE_TIMEOUT_MS), signal)
      this.problem = undefined
    },
    timeoutMs: RUN_TIMEOUT_MS,
    backoffMs: PROBE_DELAY_MS,
    backoffMsMax: BACKOFF_MS_MAX,
    reporter: {
      failed: (error) => {
        this.problem = error as Error
      },
      recovered() {},
    },
  })
  #isClosed = false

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

  async ready(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<void> {
    await (await this.#opened()).ready({ timeoutMs: READY_TIMEOUT_MS, ...options })
  }

  /** Never rejects: the result is undefined if the store is down. */
  async take(request: PermitRequest): Promise<Grant | undefined> {
    try {
      const grant = await (await this.#opened()).take(request, this.#timeoutMs)
      this.problem = undefined
      return grant
    } catch (error) {
      this.problem = error as Error
      this.#prober.schedule(PROBE_DELAY_MS)
      return undefined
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

  #opened(): Promise<BucketStore> {
    if (this.#isClosed) throw governanceError('GOVERNANCE_CLOSED', `the limit store ${this.url} was closed`)
    this.#buckets ??= this.#open()
    return this.#buckets
  }
}
