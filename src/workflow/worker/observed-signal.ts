const READ = Symbol('read')
/** All objects share this getter. V8 keeps one that is a closure, and with it a whole execution, until a full garbage collection. */
const SIGNAL = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [READ]: () => AbortSignal }): AbortSignal {
    return this[READ]()
  },
}

/** Adds the member `signal`, for which `read` is called whenever the application reads it, also by a spread. */
export function withObservedSignal<Target extends object>(
  target: Target,
  read: () => AbortSignal,
): Target & { readonly signal: AbortSignal } {
  Object.defineProperty(target, READ, { value: read })
  return Object.defineProperty(target, 'signal', SIGNAL) as Target & { readonly signal: AbortSignal }
}
