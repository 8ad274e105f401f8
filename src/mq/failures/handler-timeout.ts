import { setMaxListeners } from 'node:events'
import { abortableWait, onAbort, withTimeout } from '../../platform/base/index.ts'
import { AttemptTimer } from '../../platform/base/internal.ts'
import { guardListeners, warn } from '../../platform/telemetry/index.ts'
import type { MessageContext } from '../consuming/delivery.ts'
import { mqClientError } from '../errors.ts'
import type { HandlerLimit } from '../messages/message-format.ts'
import type { MqClientWorld } from '../world.ts'

/** Least time that the next message of a key waits for a handler that has timed out, in ms. */
const ORDERED_WAIT_MS_MIN = 5_000

/**
 * Enforces the `handlerTimeoutMs` of one consumer. A handler cannot be stopped, so its signal aborts, its attempt fails, and
 * whatever it returns or throws later is ignored. A wait for admission to a connection pool does not count: see `AttemptTimer`.
 *
 * In an ordered queue, the failure releases the key. It is therefore reported only when the handler has ended, or with a
 * warning once it has ignored its signal for another timeout: a handler that never ends must not block its key for ever.
 */
export class HandlerTimeout {
  readonly #where: string
  readonly #timeoutMs: number
  readonly #isOrdered: boolean
  readonly #world: MqClientWorld

  constructor(where: string, timeoutMs: number, isOrdered: boolean, world: MqClientWorld) {
    this.#where = where
    this.#timeoutMs = timeoutMs
    this.#isOrdered = isOrdered
    this.#world = world
  }

  /** Returns the handler of single messages with the time limit. */
  readonly limit: HandlerLimit = (handler) => (body, context, delivery) =>
    this.run([context], ([limited = context]) => handler(body, limited, delivery))

  /** Settles as `handle` does, or rejects with `MQ_HANDLER_TIMEOUT`. `handle` gets contexts whose signals also abort then. */
  async run(
    contexts: readonly MessageContext[],
    handle: (contexts: MessageContext[]) => unknown,
  ): Promise<unknown> {
    const signals = new AttemptSignals()
    const limited = contexts.map((context) => withSignal(context, signals))
    let begin!: (result: Promise<unknown>) => void
    const handled = new Promise((resolve) => {
      begin = resolve
    })

    const timedOut = async (poolAdvice: string): Promise<never> => {
      const what = `${this.#where}: the handler did not finish within ${this.#timeoutMs} ms (handlerTimeoutMs)${poolAdvice}`
      const error = mqClientError('MQ_HANDLER_TIMEOUT', what)
      signals.abort(error)
      if (this.#isOrdered) await this.#waitFor(handled, contexts)
      throw error
    }

    // The timer starts first, so that the handler's synchronous part counts too.
    const outcome = abortableWait(undefined, (resolve, reject) => {
      const { unrefTimers: timers, clock } = this.#world
      const timer = new AttemptTimer({ timers, clock }, this.#timeoutMs, (advice) =>
        resolve(timedOut(advice)),
      )
      signals.timer = timer
      handled.then(resolve, reject)
      return () => timer.cancel()
    })
    begin((async () => handle(limited))())
    try {
      return await outcome
    } finally {
      signals.release()
    }
  }

  async #waitFor(handled: Promise<unknown>, contexts: readonly MessageContext[]): Promise<void> {
    const waitMs = Math.max(this.#timeoutMs, ORDERED_WAIT_MS_MIN)
    await withTimeout<unknown>(this.#world.unrefTimers, waitMs, Promise.allSettled([handled]), () => {
      const more = contexts.length > 1 ? ` and ${contexts.length - 1} more` : ''
      warn(
        `${this.#where}: the handler of key ${JSON.stringify(contexts[0]!.key ?? '')}${more} still runs ${waitMs} ms after its timeout. The key continues, so the effects of that handler may come out of order; make it stop when its signal aborts`,
        { type: 'FenbuConsumer' },
      )
    })
  }
}

/**
 * The signals of one attempt. The messages of a batch can come from several channels, each with a signal of its own.
 * They are created on first use, because a signal costs about as much as the rest of a message.
 */
class AttemptSignals {
  /** Set before the handler starts. */
  timer: AttemptTimer | undefined
  readonly #controllers = new Map<AbortSignal, AbortController>()
  readonly #removers: (() => void)[] = []
  #timeout: Error | undefined
  #isReleased = false

  /** Returns a signal that aborts with `source`, and on `abort`. */
  following(source: AbortSignal): AbortSignal {
    const known = this.#controllers.get(source)
    if (known) return known.signal

    const controller = new AbortController()
    // Every message of a batch may listen.
    setMaxListeners(0, controller.signal)
    this.#controllers.set(source, controller)
    this.timer?.attachTo(controller.signal)

    if (this.#timeout) controller.abort(this.#timeout)
    else if (!this.#isReleased) this.#removers.push(onAbort(source, (reason) => controller.abort(reason)))
    else if (source.aborted) controller.abort(source.reason)
    return guardListeners(controller.signal)
  }

  abort(reason: Error): void {
    this.#timeout = reason
    for (const controller of this.#controllers.values()) controller.abort(reason)
  }

  /** Stops following the sources, which outlive the attempt. */
  release(): void {
    this.#isReleased = true
    for (const remove of this.#removers) remove()
  }
}

function withSignal(context: MessageContext, signals: AttemptSignals): MessageContext {
  let signal: AbortSignal | undefined
  return {
    ...context,
    get signal() {
      signal ??= signals.following(context.signal)
      return signal
    },
    // A wrapper of the handler may replace it, as it can without a time limit.
    set signal(replacement) {
      signal = replacement
    },
  }
}
