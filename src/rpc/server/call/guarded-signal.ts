import { AsyncContext } from '../../../platform/async-context/index.ts'

type Listener = ((event: Event) => unknown) | { handleEvent(event: Event): unknown }

/**
 * Reports errors and rejections from the listeners that a handler adds to its call's signal. Node would otherwise treat
 * them as uncaught exceptions and end the process with all other calls. A listener runs in the async context that added it.
 */
export function guardListeners(signal: AbortSignal, failed: (error: unknown) => void): void {
  const guards = new WeakMap<object, (event: Event) => void>()
  const guard = (listener: Listener): ((event: Event) => void) => {
    const known = guards.get(listener)
    if (known !== undefined) return known
    const context = AsyncContext.current()
    const made = (event: Event): void => context.run(() => run(signal, listener, event, failed))
    guards.set(listener, made)
    return made
  }
  const add = signal.addEventListener.bind(signal)
  const remove = signal.removeEventListener.bind(signal)
  Object.defineProperties(signal, {
    addEventListener: {
      value: (type: string, listener: Listener | null, options?: object) =>
        listener === null ? undefined : add(type, guard(listener), options),
    },
    removeEventListener: {
      value: (type: string, listener: Listener | null, options?: object) =>
        listener === null ? undefined : remove(type, guards.get(listener) ?? listener, options),
    },
  })
}

function run(signal: AbortSignal, listener: Listener, event: Event, failed: (error: unknown) => void): void {
  // The async wrapper catches throws, rejections, and results whose `then` getter throws.
  const called = async (): Promise<unknown> =>
    typeof listener === 'function' ? listener.call(signal, event) : listener.handleEvent(event)
  called().catch(failed)
}
