import { setTimeout as sleep } from 'node:timers/promises'

/** Only a cluster that does not recover takes this long, also on a busy machine. */
export const TIMEOUT_MS = 90_000
const POLL_MS = 100

/** Repeats `check` until it does not throw, and returns its result. It serves a program that runs outside Vitest. */
export async function until<Result>(what: string, check: () => Result | Promise<Result>): Promise<Result> {
  const deadlineMs = performance.now() + TIMEOUT_MS
  for (; ; await sleep(POLL_MS))
    try {
      return await check()
    } catch (cause) {
      if (performance.now() > deadlineMs) throw new Error(`timed out waiting until ${what}`, { cause })
    }
}
