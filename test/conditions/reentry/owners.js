// Rows in which a callback calls the methods of the handles that own it.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { forEach, reports, until } from '../cell.js'
import { assertSucceeds, closeAgain, endOf, observe } from './observed.js'

/** Longer than a cell waits, so a call that ends only at this limit counts as a hang. */
const LONG_MS = 100_000
const SHORT_MS = 100
/** A closing that ignores the callback ends within this time on an idle machine. */
const WORK_MS = 100

const drainWarning = () => reports.find(({ problem }) => /waits for itself/.test(problem))

/**
 * `open(callback, limitMs)` returns the handles by name, with `limitMs` as their time for running work, and:
 *   trigger()   makes fenbu call the callback, and rejects if that operation fails
 *   verify()    optional: fails unless the result of the callback has reached the engine
 *
 * The lists name methods of those handles, such as `consumer.close`:
 *   calls       they end while the callback runs
 *   drains      they wait for the callback. If that awaits them, they end at the limit, with a warning
 * `shortMs` is for a limit that also covers the time before the callback starts.
 */
export function owned({ calls = [], drains = [], ...row }) {
  const cells = {
    ...forEach(calls, (method) => ({
      [`awaits ${method}`]: () => succeeds(row, method, (call) => call.ended),
      [`starts ${method}`]: () => succeeds(row, method, () => {}),
    })),
    ...forEach(drains, (method) => ({
      [`awaits ${method}`]: () => endsAtLimit(row, method),
      [`starts ${method}`]: () => drainsCallback(row, method),
    })),
  }
  return { ...row, cells }
}

/** Calls the method in the first run of the callback, which then returns `rest(call)`. */
async function callInside({ open }, method, limitMs, rest) {
  const [owner, name] = method.split('.')
  let isFirst = true
  let call
  const handles = await open(async () => {
    if (!isFirst) return
    isFirst = false
    call = observe(() => (name ? handles[owner][name]() : handles[owner]()))
    await rest(call)
  }, limitMs)

  const operation = observe(handles.trigger)
  await until('call of the callback', () => call ?? assert.ifError(operation.error))
  return { call, operation, verify: handles.verify }
}

async function succeeds(row, method, rest) {
  const { call, operation, verify } = await callInside(row, method, LONG_MS, rest)
  await assertSucceeds(method, call)
  await assertSucceeds('the operation', operation)
  assert.equal(drainWarning(), undefined)
  return verify
}

/** Programs rely on this with `void app.close().then(() => process.exit())`. */
async function drainsCallback(row, method) {
  let wasDrained = false
  const verify = await succeeds(row, method, async (call) => {
    await sleep(WORK_MS)
    wasDrained = !call.hasEnded
  })
  assert.ok(wasDrained, `${method} has not waited for the callback`)
  await verify?.()
}

async function endsAtLimit(row, method) {
  const { call, operation } = await callInside(row, method, row.shortMs ?? SHORT_MS, (call) => call.ended)
  await assertSucceeds(method, call)
  await endOf('the operation', operation)
  assert.ok(drainWarning(), 'no warning names the cause')
}

/** `open(listener)` returns a handle whose `close` calls the listener, which closes the handle again. */
export function notifiedOfClose(open, more) {
  async function cell() {
    const inner = []
    const close = () => handle.close()
    const handle = await open(() => void inner.push(closeAgain(close, () => first)))
    const first = observe(close)

    await assertSucceeds('the first close', first)
    await assertSucceeds('the inner close', await until('call of the listener', () => inner[0]))
    assert.equal(inner.length, 1)
  }
  return { cells: { 'closes again': cell }, ...more }
}
