/** The limit of `expect.poll`: far more than a wait needs on a busy machine, and a quarter of a test's. */
const WAIT_MS_MAX = 60_000

/** Settles like `waiting`. If that takes too long, fails with a message that names the `event` and the caller's line. */
export function namedWait<Value>(event: string, waiting: Promise<Value>): Promise<Value> {
  const late = new Error(`Waited ${WAIT_MS_MAX} ms for ${event}`)
  return new Promise((resolve, reject) => {
    const timer = setTimeout(reject, WAIT_MS_MAX, late).unref()
    waiting.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
