import { abortableWait } from '../../platform/base/index.ts'

/**
 * Resolves on the first event of any item. Rejects with the signal's reason, or if a watch cannot be set. `watch`
 * starts watching one item and returns a function that stops it.
 */
export function firstOf<Item>(
  items: readonly Item[],
  signal: AbortSignal,
  watch: (item: Item, wake: () => void) => Promise<() => void>,
): Promise<void> {
  return abortableWait(signal, (resolve, reject) => {
    const watching = items.map((item) => watch(item, resolve).catch(reject))
    // A watch that failed to start needs no stopping.
    return () => {
      for (const each of watching) void each.then((end) => end?.())
    }
  })
}
