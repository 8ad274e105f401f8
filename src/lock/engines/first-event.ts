import { onAbort } from '../../base/index.ts'

/**
 * Resolves on the first event of any item. Rejects with the signal's reason, or if a watch cannot be set. `watch`
 * starts watching one item and returns a function that stops it.
 */
export async function firstOf<Item>(
  items: readonly Item[],
  signal: AbortSignal,
  watch: (item: Item, wake: () => void) => Promise<() => void>,
): Promise<void> {
  let removeListener = (): void => {}
  let watching: Promise<() => void>[] = []
  try {
    await new Promise<void>((resolve, reject) => {
      removeListener = onAbort(signal, reject)
      watching = items.map((item) => watch(item, resolve))
      for (const each of watching) each.catch(reject)
    })
  } finally {
    removeListener()
    // A watch that failed to start needs no stopping.
    for (const each of watching)
      each.then(
        (end) => end(),
        () => {},
      )
  }
}
