import { checkFunction, invalidOption } from '../platform/base/index.ts'
import { ChainOutcome, type Layer, type OutcomeRules } from './chain-outcome.ts'
import { currentScope, OwnedStream } from './transport/owned-stream.ts'

/** The response of a call, as interceptors receive and return it. A failure is thrown instead. */
export type CallResult =
  | { readonly type: 'value'; readonly value: unknown }
  | { readonly type: 'stream'; readonly messages: AsyncIterable<unknown> }

/**
 * A function around every call. `next` runs the remaining interceptors and the call itself, and resolves with the value or
 * as soon as the stream is open. Return that result or another one, or throw.
 */
export type Interceptor<Call, Changes> = (
  call: Call,
  next: (changes?: Changes) => Promise<CallResult>,
) => CallResult | PromiseLike<CallResult>

/** A call with the changes of the interceptors so far. */
export interface ChainStep<Call, Changes> {
  /** The description that the next interceptor receives. */
  readonly call: Call
  with(changes: Changes): ChainStep<Call, Changes>
  /** Called in the async context of each layer, before it runs. */
  entered?(): void
  /** Makes the call, after the last interceptor. */
  run(): Promise<CallResult>
}

const DONE: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined })

/** Validates the option `interceptors` and copies it. */
export function interceptorsOption<One>(where: string, given: readonly One[] = []): readonly One[] {
  if (!Array.isArray(given)) throw invalidOption(where, 'interceptors', given, 'a list of functions')
  for (const [at, one] of given.entries()) checkFunction(where, `interceptors[${at}]`, one)
  return [...given]
}

/**
 * One call's passage through the interceptors of a client or a provider, the first one outermost. The chain owns the stream
 * of every layer. So each is read in the async context of its layer, and is closed with the call even if an interceptor has
 * dropped it or wrapped it in a generator that is suspended.
 */
export class InterceptorChain<Call, Changes> {
  readonly outcome: ChainOutcome
  readonly #interceptors: readonly Interceptor<Call, Changes>[]
  readonly #streams: OwnedStream[] = []
  #closed = false

  constructor(interceptors: readonly Interceptor<Call, Changes>[], rules: OutcomeRules) {
    this.outcome = new ChainOutcome(rules)
    this.#interceptors = interceptors
  }

  /** Runs the chain. If the result is a stream, its end or its `return` closes the chain. */
  async run(step: ChainStep<Call, Changes>, onClose: () => void = () => {}): Promise<CallResult> {
    const close = (): Promise<unknown> => {
      onClose()
      return this.close()
    }
    try {
      const result = await this.#enter(0, step, undefined)
      if (result.type === 'stream')
        return { type: 'stream', messages: closingWith(result.messages, close, this.outcome) }
      void close()
      return result
    } catch (error) {
      void close()
      throw this.outcome.errorOfCall(error)
    }
  }

  /** Takes over a stream, and binds it to the current async context. */
  own(source: AsyncIterable<unknown>): CallResult {
    // An interceptor has passed on the stream of an inner layer.
    if (this.#streams.some((stream) => stream === source)) return { type: 'stream', messages: source }
    const messages = new OwnedStream(source, currentScope())
    if (this.#closed) void messages.close()
    else this.#streams.push(messages)
    return { type: 'stream', messages }
  }

  /** Closes the streams of all layers, including those that open later. */
  close(): Promise<unknown> {
    this.#closed = true
    return Promise.all(this.#streams.map((stream) => stream.close()))
  }

  #enter(at: number, step: ChainStep<Call, Changes>, outer: Layer | undefined): Promise<CallResult> {
    step.entered?.()
    return at < this.#interceptors.length ? this.#intercept(at, step, outer) : this.#attempt(step, outer)
  }

  async #intercept(
    at: number,
    step: ChainStep<Call, Changes>,
    outer: Layer | undefined,
  ): Promise<CallResult> {
    const interceptor = this.#interceptors[at]!
    const layer: Layer = { outer }
    let result: CallResult
    try {
      result = await interceptor(step.call, async (changes) =>
        this.#enter(at + 1, changes === undefined ? step : step.with(changes), layer),
      )
    } catch (error) {
      this.outcome.interceptorFailed(layer, error)
      throw error
    }

    if (result?.type === 'value') return result
    if (result?.type === 'stream' && typeof result.messages?.[Symbol.asyncIterator] === 'function')
      return this.own(result.messages)
    throw invalidOption(
      `interceptors[${at}]`,
      'its result',
      result,
      "the result of next(), { type: 'value', value } or { type: 'stream', messages }",
    )
  }

  async #attempt(step: ChainStep<Call, Changes>, layer: Layer | undefined): Promise<CallResult> {
    const attempt = this.outcome.begin(layer)
    try {
      const result = await step.run()
      this.outcome.succeeded(attempt, result.type === 'stream' ? result.messages : undefined)
      return result
    } catch (error) {
      this.outcome.failed(attempt, error)
      throw error
    }
  }
}

/** Reads the outermost stream, and calls `close` when it ends, fails or is left. */
function closingWith(
  source: AsyncIterable<unknown>,
  close: () => Promise<unknown>,
  outcome: ChainOutcome,
): AsyncIterableIterator<unknown> {
  const messages = source[Symbol.asyncIterator]()
  let isLeft = false
  return {
    [Symbol.asyncIterator]() {
      return this
    },
    async next() {
      try {
        const result = await messages.next()
        if (result.done) void close()
        return result
      } catch (error) {
        if (isLeft) return DONE
        void close()
        throw outcome.errorOfCall(error)
      }
    },
    async return() {
      isLeft = true
      await close()
      return DONE
    },
  }
}
