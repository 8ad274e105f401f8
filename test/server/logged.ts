import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { onTestFinished } from 'vitest'

/** Collects the fields of the log records of an event until the test ends. */
export function logged(event) {
  const records = []
  const add = ({ fields }) => fields.event === event && records.push(fields)
  subscribe('fenbu:log', add)
  onTestFinished(() => void unsubscribe('fenbu:log', add))
  return records
}
