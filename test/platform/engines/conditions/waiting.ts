import { setTimeout as sleep } from 'node:timers/promises'
import { isFenbuError } from '../../../../src/platform/base/index.ts'

/** Only something that never happens takes this long, also on a busy machine. */
const WAIT_MS_MAX = 120_000
const BACKOFF_MS = 50
const BACKOFF_MS_MAX = 1_000

/** An effect that is asynchronous has not been seen so far. */
export class NotYet extends Error {}

export function notYetUnless(condition: unknown, message: string): void {
  if (!condition) throw new NotYet(message)
}

/** True for the failures that a condition may cause. Any other error is a wrong result, or lacks a type. */
export function isAllowed(error: unknown): boolean {
  return error instanceof NotYet || (isFenbuError(error) && !error.code.startsWith('OPTION_'))
}

/** Repeats the attempt while it fails with an allowed error. */
export async function eventually(what: string, attempt) {
  const endMs = performance.now() + WAIT_MS_MAX
  for (let delayMs = BACKOFF_MS; ; delayMs = Math.min(2 * delayMs, BACKOFF_MS_MAX)) {
    try {
      return await attempt()
    } catch (cause) {
      if (!isAllowed(cause)) throw new Error(`${what}: wrong result or untyped error`, { cause })
      if (performance.now() > endMs)
        throw new Error(`${what}: still fails after ${WAIT_MS_MAX} ms`, { cause })
    }
    await sleep(delayMs)
  }
}

export function within(timeoutMs: number, promise, errorOf: () => Error) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(errorOf()), timeoutMs)
    promise.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
