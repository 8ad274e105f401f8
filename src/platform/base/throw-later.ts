/** Rethrows an error of the application's callback as an uncaught exception, so that it is noticed. */
export function throwLater(error: unknown): void {
  // biome-ignore lint/style/noRestrictedGlobals: only a bug in the application gets here, and no protocol core calls it
  queueMicrotask(() => {
    throw error
  })
}
