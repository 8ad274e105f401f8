import { onAbort } from '../../base/index.ts'

/**
 * Resolves once something happened to one of the items; rejects with the signal's reason, or if one cannot be watched.
 * `watch` begins to look at an item and gives what ends that.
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
    // One that could not be watched has nothing to end.
    for (const each of watching)
      each.then(
        (end) => end(),
        () => {},
      )
  }
}
