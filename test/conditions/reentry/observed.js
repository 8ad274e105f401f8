import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { until } from '../cell.js'

/** Calls `action` at once, and records its end. */
export function observe(action) {
  const call = { hasEnded: false }
  call.ended = (async () => action())().then(
    () => Object.assign(call, { hasEnded: true }),
    (error) => Object.assign(call, { hasEnded: true, error }),
  )
  return call
}

/** Fails if the call hangs. */
export function endOf(what, call) {
  return until(`end of ${what}`, () => call.hasEnded && call)
}

export async function assertSucceeds(what, call) {
  assert.ifError((await endOf(what, call)).error)
}

/** Calls `close` again, and fails if that ends in an earlier turn of the event loop than the call `first()`. */
export function closeAgain(close, first) {
  return observe(async () => {
    await close()
    await setImmediate()
    assert.ok(first().hasEnded, 'a later close has resolved before the first')
  })
}
