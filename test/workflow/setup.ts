import Libsql from 'libsql'
import { onTestFinished, vi } from 'vitest'
import { useLogger } from '../../src/platform/telemetry/index.ts'
import { defineError } from '../../src/rpc/index.ts'
import { openSkippingTime } from '../../src/workflow/internal.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS

export const Declined = defineError('SHOP_DECLINED')

export function memoryDatabase() {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  return db
}

/** Workflows that behave as in production, with `advance`. They are closed after the test. */
export async function open(client = memoryDatabase(), options = {}) {
  const workflows = await openSkippingTime(client, options, false)
  onTestFinished(() => workflows.close())
  return workflows
}

/** A promise with its `resolve`. */
export function latch() {
  let resolve = (_?) => {}
  const promise = new Promise((settle) => (resolve = settle))
  return Object.assign(promise, { resolve })
}

/** Collects the process warnings until the end of the test, instead of printing them. */
export function recordWarnings() {
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warning.mockRestore())
  return warning
}

/** Collects the fields of the log records until the end of the test. */
export function recordLog() {
  const records = []
  const write = (_, fields) => records.push(fields)
  onTestFinished(useLogger({ info: write, warn: write, error: write }))
  return records
}

export const codeOf = (work) =>
  work.then(
    () => 'succeeded',
    (error) => error.code ?? error,
  )

/** Starts one run of a function on a new database, skips `ms`, and returns its status. */
export async function runOnce(run, options = {}, ms = HOUR_MS) {
  recordWarnings()
  const workflows = await open(undefined, options)
  const order = workflows.define('order', run)
  await order.start(1)
  await workflows.advance(ms)
  return order.status(1)
}
