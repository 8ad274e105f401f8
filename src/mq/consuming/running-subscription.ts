// The inbox must know the subscription of a message, also if the application passes it only an id.
import { AsyncLocalStorage } from 'node:async_hooks'

/** The subscription is removed when the handler ends, because timers and connections keep its async context. */
interface HandlerScope {
  subscription: string | undefined
}

let scopes: AsyncLocalStorage<HandlerScope> | undefined

/** Enables `runningSubscription`. It is off without an inbox, because up to Node 22 each store slows all promises. */
export function trackSubscriptions(): void {
  scopes ??= new AsyncLocalStorage()
}

/** The subscription or queue whose handler has started the running code, until that handler ends. */
export function runningSubscription(): string | undefined {
  return scopes?.getStore()?.subscription
}

/** Calls a handler of `subscription`. */
export function inSubscription(subscription: string | undefined, handle: () => unknown): unknown {
  return scopes?.run({ subscription }, untilEnd, handle) ?? handle()
}

async function untilEnd(handle: () => unknown): Promise<unknown> {
  const scope = scopes!.getStore()!
  try {
    return await handle()
  } finally {
    scope.subscription = undefined
  }
}
