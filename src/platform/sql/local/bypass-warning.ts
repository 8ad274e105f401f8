import { identityOf, isSameObject } from '../../frameworks/index.ts'
import { type Method, type Orm, replaceMethod } from '../../orm/internal.ts'
import { warn } from '../../telemetry/index.ts'
import { type Context, currentContext, inContext } from '../pool/context.ts'

interface Observed {
  readonly listeners: Set<() => void>
  restore(): void
}

interface HandlerContext extends Context {
  /** The handler of an inbox that has called this code. Its `isWorking` ends with it, unlike the async context. */
  readonly handler?: { readonly owner: HandlerBypassWarning; readonly isWorking: boolean }
}

/** By the object whose method is wrapped. Several managers may share a pool. */
const observed = new WeakMap<object, Observed>()

/**
 * Warns once if a handler of an inbox, or a transaction of a workflow, takes a connection from the pool. Libraries such as typeorm-transactional do so when they
 * have not begun the transaction themselves, and have no public way to adopt another one.
 */
export class HandlerBypassWarning {
  readonly client: unknown
  readonly #warning: string
  readonly #stop: (() => void) | undefined
  #hasWarned = false

  /** `warning` follows the name of the client. */
  constructor(client: unknown, { name, checkout }: Orm, warning: string) {
    this.client = client
    this.#warning = warning
    this.#stop = checkout && observeCheckouts(checkout, () => this.#onCheckout(name))
  }

  /** Runs a function of the application, all of whose queries belong in the handler's transaction. */
  async watch<Result>(work: () => Promise<Result>): Promise<Result> {
    const handler = { owner: this, isWorking: true }
    const context: HandlerContext = { ...currentContext(), handler }
    try {
      return await inContext(context, async () => work())
    } finally {
      handler.isWorking = false
    }
  }

  close(): void {
    this.#stop?.()
  }

  #onCheckout(client: string): void {
    const { handler }: HandlerContext = currentContext()
    if (this.#hasWarned || handler?.owner !== this || !handler.isWorking) return
    this.#hasWarned = true
    warn(`${client} ${this.#warning}`, { type: 'FenbuBypassedTransaction' })
  }
}

/** True if the running code is a handler that holds a transaction of this client. */
export function isInHandlerOf(client: unknown): boolean {
  const { handler }: HandlerContext = currentContext()
  return handler?.isWorking === true && isSameObject(Object(handler.owner.client), client)
}

/**
 * Reports each checkout to `listener`. Pools emit their events in the async context of whichever
 * caller has released a connection, so the method is wrapped.
 */
export function observeCheckouts([target, name]: Method, listener: () => void): () => void {
  const key = identityOf(target)
  const entry = observed.get(key) ?? wrap([target, name])
  observed.set(key, entry)
  entry.listeners.add(listener)
  return () => {
    if (!entry.listeners.delete(listener) || entry.listeners.size > 0) return
    observed.delete(key)
    entry.restore()
  }
}

function wrap(checkout: Method): Observed {
  const listeners = new Set<() => void>()
  const restore = replaceMethod(checkout, (values, original) => {
    for (const listener of listeners) listener()
    return original(...values)
  })
  return { listeners, restore }
}
