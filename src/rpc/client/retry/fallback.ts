import { LAST_GOOD_DEFAULTS, LastGoodAnswers } from '../../../governance/internal.ts'
import { HINT_KEYS } from '../../../platform/async-context/internal.ts'
import { copyUnlessFrozen } from '../../../platform/base/index.ts'
import { PRIORITY_KEY, STREAM_TIMEOUT_KEY } from '../../core/index.ts'
import type { SentMetadata } from '../call/sent-metadata.ts'
import type { FallbackAnswer } from '../policy-options.ts'

/** Largest arguments for which a last good result is cached, in bytes. The arguments are part of the cache key. */
const KEY_BYTES_MAX = 4 * 1024

/** The fields of a `Request` that a fallback reads. */
interface FallbackRequest {
  readonly method: string
  readonly key: string
  readonly own: SentMetadata
  readonly args: Uint8Array
  readonly originalArgs: readonly unknown[]
  readonly upload: unknown
  readonly callbacks: unknown
  readonly routed: { readonly hashKey?: string | undefined } | undefined
}

/** Produces the substitute result of a failed call. */
export class Fallback {
  readonly #answer: FallbackAnswer
  readonly #lastGood: LastGoodAnswers<unknown> | undefined

  constructor(answer: FallbackAnswer) {
    this.#answer = answer
    if (answer.type === 'last-good')
      this.#lastGood = new LastGoodAnswers(
        answer.entriesMax ?? LAST_GOOD_DEFAULTS.entriesMax,
        answer.maxAgeMs ?? LAST_GOOD_DEFAULTS.maxAgeMs,
      )
  }

  /** Caches a successful result, for the `last-good` fallback. */
  keep(nowMs: number, request: FallbackRequest, answer: unknown): void {
    if (this.#lastGood !== undefined && isCacheable(request))
      this.#lastGood.put(nowMs, keyOf(request), answer)
  }

  /** Resolves with the substitute. Rejects with the original error if there is none. */
  async answer(nowMs: number, request: FallbackRequest, error: unknown): Promise<unknown> {
    if (this.#answer.type === 'value') return copyUnlessFrozen(this.#answer.value)
    if (this.#answer.type === 'call') return await this.#answer.call(error, request.originalArgs)
    const found = isCacheable(request) ? this.#lastGood?.get(nowMs, keyOf(request)) : undefined
    if (found === undefined) throw error
    return found.answer
  }
}

/** The encoded arguments do not show what an upload sends or a callback returns, so two such calls are never the same. */
function isCacheable({ args, upload, callbacks }: FallbackRequest): boolean {
  return args.length <= KEY_BYTES_MAX && upload === undefined && callbacks === undefined
}

/** The key includes the metadata, so that a gateway never returns one user's cached result to another. */
function keyOf({ method, key, routed, own, args }: FallbackRequest): string {
  const metadata = Object.entries(own.metadata)
    .filter(([name]) => !PER_CALL_KEYS.includes(name))
    .sort(([one], [other]) => (one < other ? -1 : 1))
  const bytes = Buffer.from(args.buffer, args.byteOffset, args.length)
  return `${JSON.stringify([method, key, routed?.hashKey, metadata])}${bytes.toString('latin1')}`
}

/** Metadata that varies between calls or only controls their delivery. It does not affect the result. */
const PER_CALL_KEYS: readonly string[] = [
  'traceparent',
  'tracestate',
  ...HINT_KEYS,
  PRIORITY_KEY,
  STREAM_TIMEOUT_KEY,
]
