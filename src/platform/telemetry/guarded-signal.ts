import { UserHook } from './user-hook.ts'

type Listener = ((event: unknown) => unknown) | { handleEvent(event: unknown): unknown }
type Guard = (event: unknown) => void

interface GuardOptions {
  /** See `UserHook.call`. */
  readonly occasion?: () => string
  /** Wraps a listener at the time at which it is added. */
  readonly bind?: (guard: Guard) => Guard
}

const ABORT_LISTENER = new UserHook('a listener of a signal', 'FenbuHandlerFailure')

/**
 * Makes a signal for the application report the errors and rejections of its listeners, and returns it. Node would
 * treat them as uncaught exceptions, so one timeout would end the process with all its other work. The signal of a lease
 * is not guarded, because work must not continue after a listener has failed to stop it.
 */
export function guardListeners(signal: AbortSignal, { occasion, bind }: GuardOptions = {}): AbortSignal {
  let guards: WeakMap<object, Guard> | undefined
  const guardOf = (listener: Listener): Guard => {
    guards ??= new WeakMap()
    const known = guards.get(listener)
    if (known !== undefined) return known

    const run = (event: unknown): unknown =>
      typeof listener === 'function' ? listener.call(signal, event) : listener.handleEvent(event)
    const guard: Guard = (event) => void ABORT_LISTENER.call(() => run(event), occasion)
    const bound = bind?.(guard) ?? guard
    guards.set(listener, bound)
    return bound
  }

  const { addEventListener: add, removeEventListener: remove } = signal
  signal.addEventListener = (type: string, listener: Listener, options?: object | boolean) => {
    // Node itself deals with a listener that is no object.
    add.call(signal, type, Object(listener) === listener ? guardOf(listener) : listener, options)
  }
  signal.removeEventListener = (type: string, listener: Listener, options?: object | boolean) => {
    remove.call(signal, type, guards?.get(listener) ?? listener, options)
  }
  return signal
}
