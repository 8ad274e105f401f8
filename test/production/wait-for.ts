import { setTimeout as sleep } from 'node:timers/promises'

/** Longer than the 71 s after which a message has its last attempt, also on a busy machine. */
export const WAIT_MS = 180_000
const POLL_MS = 20
/** One evaluation can last as long as an outage. */
const POLL_MS_MAX = 5_000

/** Polls until the condition holds. A slow condition is polled less often, so that it leaves CPU time for the application. */
export async function waitFor(
  event: string,
  condition: () => boolean | Promise<boolean>,
  timeoutMs = WAIT_MS,
): Promise<void> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const before = performance.now()
    if (await condition()) return
    if (before > deadline) throw new Error(`waited ${timeoutMs} ms for ${event}`)
    await sleep(Math.min(POLL_MS_MAX, Math.max(POLL_MS, 4 * (performance.now() - before))))
  }
}
