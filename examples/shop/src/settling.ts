import { setTimeout as pause } from 'node:timers/promises'
import type { Books } from './books/books.ts'

/** Waits until the customer of each order is notified, which is an order's last step. */
export async function allNotified(
  { orders }: Books,
  ids: readonly string[],
  signal: AbortSignal,
  told: (count: number) => void,
): Promise<void> {
  let count = 0
  const counted = async (): Promise<number> => {
    for (let id = ids[count]; id !== undefined && (await orders.done(id)).has('notified'); id = ids[count])
      count++
    return count
  }
  await untilAll(ids.length, counted, signal, told)
}

/**
 * Waits until all transactions are finished and all orders delivered, or until progress stalls. Resolves with the
 * number left.
 */
export async function leftoversFinished(books: Books, told?: (left: number) => void): Promise<number> {
  let [fewest, sinceMs] = [Number.POSITIVE_INFINITY, 0]
  for (;;) {
    const left = await books.unfinished()
    if (left < fewest) [fewest, sinceMs] = [left, performance.now()]
    if (left === 0 || performance.now() - sinceMs > LEFTOVERS_STILL_MS_MAX) return left
    told?.(left)
    await pause(LEFTOVERS_EVERY_MS)
  }
}

/** Polls `count` until it reaches `wanted`. Throws if it stalls. */
export async function untilAll(
  wanted: number,
  count: () => Promise<number>,
  signal: AbortSignal,
  told: (count: number) => void,
): Promise<void> {
  let [before, sinceMs] = [-1, performance.now()]
  for (let now = await count(); now < wanted && !signal.aborted; now = await count()) {
    if (now !== before) [before, sinceMs] = [now, performance.now()]
    else if (performance.now() - sinceMs > STILL_MS_MAX)
      throw new Error(
        `${wanted - now} of ${wanted} accepted orders are making no progress; see the output above`,
      )
    told(now)
    await pause(LOOK_EVERY_MS)
  }
}

const LOOK_EVERY_MS = 50
const LEFTOVERS_EVERY_MS = 250
const LEFTOVERS_STILL_MS_MAX = 45_000
const STILL_MS_MAX = 120_000
