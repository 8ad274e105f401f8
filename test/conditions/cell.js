// The state of the running cell, for tables and rows.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import { resetLogRate } from '../../dist/platform/telemetry/log-rate.js'

const WAIT_MS_MAX = 30_000
const POLL_MS = 5

/** The resources that the row `needs`, by name. */
export const given = {}
/** The fields of the cell's log records, and its process warnings in the same form. */
export const reports = []
const cleanups = []

const onRecord = ({ fields }) => reports.push(fields)
process.on('warning', ({ name, message, detail }) =>
  reports.push({ event: 'warning', type: name, problem: message, detail }),
)

export async function runCell(resources, check) {
  Object.assign(given, resources)
  reports.length = 0
  // Cells can share a process, and each must see its own warnings.
  resetLogRate()
  subscribe('fenbu:log', onRecord)
  try {
    await check()
  } finally {
    await cleanUp()
    withoutLogger()
  }
  // An unhandled rejection ends the process here at the latest.
  await setImmediate()
}

/** From now on, fenbu reports as it does in an application that has no logger. */
export function withoutLogger() {
  unsubscribe('fenbu:log', onRecord)
}

/** Calls `cleanup` at the end of the cell. */
export function defer(cleanup) {
  cleanups.push(cleanup)
}

/** Calls the cleanups so far, the latest first. */
export async function cleanUp() {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
}

/** Closes the handle at the end of the cell. */
export function closing(handle) {
  defer(() => handle.close())
  return handle
}

/** Resolves with the first truthy result of `read`. */
export async function until(what, read) {
  const endMs = performance.now() + WAIT_MS_MAX
  for (;;) {
    const result = await read()
    if (result) return result
    if (performance.now() > endMs)
      assert.fail(`there is no ${what}; reports: ${inspect(reports.slice(0, 3))}`)
    await setTimeout(POLL_MS)
  }
}

/** The first report of an event, or the first warning of a type. */
export function reportOf(name) {
  return until(name, () => reports.find(({ event, type }) => event === name || type === name))
}

export function uniqueName() {
  return `n${randomUUID().slice(0, 8)}`
}

/** The rows that `rowsOf` returns for each variant, such as an engine. */
export function forEach(variants, rowsOf) {
  return Object.assign({}, ...variants.map(rowsOf))
}
