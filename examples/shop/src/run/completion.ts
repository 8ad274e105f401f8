import { setTimeout as sleep } from 'node:timers/promises'
import type { Stores } from '../stores/stores.ts'

/** Waits until the customer of each order is notified, which is an order's last step. */
export async function allNotified(
  { orders }: Stores,
  ids: readonly string[],
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<void> {
  let count = 0
  const counted = async (): Promise<number> => {
    for (let id = ids[count]; id !== undefined && (await orders.done(id)).has('notified'); id = ids[count])
      count++
    return count
  }
  await untilAll(ids.length, counted, signal, onProgress)
}

/**
 * Waits until all transactions are finished and all orders delivered, or until progress stalls. Resolves with the
 * number left.
 */
export async function waitForUnfinished(
  stores: Stores,
  onProgress?: (left: number) => void,
): Promise<number> {
  let [fewest, sinceMs] = [Number.POSITIVE_INFINITY, 0]
  for (;;) {
    const left = await stores.unfinished()
    if (left < fewest) [fewest, sinceMs] = [left, performance.now()]
    if (left === 0 || performance.now() - sinceMs > UNFINISHED_STALL_MS_MAX) return left
    onProgress?.(left)
    await sleep(UNFINISHED_POLL_MS)
  }
}

/** Polls `count` until it reaches `wanted`. Throws if it stalls. */
export async function untilAll(
  wanted: number,
  count: () => Promise<number>,
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<void> {
  let [before, sinceMs] = [-1, performance.now()]
  for (let now = await count(); now < wanted && !signal.aborted; now = await count()) {
    if (now !== before) [before, sinceMs] = [now, performance.now()]
    else if (performance.now() - sinceMs > STALL_MS_MAX)
      throw new Error(
        `${wanted - now} of ${wanted} accepted orders are making no progress; see the output above`,
      )
    onProgress(now)
    await sleep(POLL_MS)
  }
}

const POLL_MS = 50
const UNFINISHED_POLL_MS = 250
const UNFINISHED_STALL_MS_MAX = 45_000
const STALL_MS_MAX = 120_000
