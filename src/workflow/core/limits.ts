// Each operation rewrites the whole row, so the size of a record is limited.
import { type Defect, type Encoded, type RunRecord, unreadSignals } from './run.ts'

/** Most operations of one run, and most signals. */
const ENTRIES_MAX = 1_000
/** Most bytes of a run's input, results and signals together. `error-limit.ts` limits its errors. */
const VALUE_BYTES_MAX = 256 * 1024
/** Most bytes of unread signals. Those with a key count only here, so senders cannot take the space of the next result. */
const BACKLOG_BYTES_MAX = VALUE_BYTES_MAX / 2
/** Most children of one operation, and most bytes of their inputs. One transaction inserts them. */
const CHILDREN_MAX = 10_000
const CHILD_INPUT_BYTES_MAX = 16 * 1024 * 1024

const code = 'WORKFLOW_TOO_LARGE'

/** The defect of a record that is beyond a limit. `what` names the part that was added last. */
export function excessOf(record: RunRecord, what: string): Defect | undefined {
  if (record.journal.length > ENTRIES_MAX || record.signals.length > ENTRIES_MAX) {
    const message = `${what} exceeds the limit of ${ENTRIES_MAX} operations and ${ENTRIES_MAX} signals in a run: continue a long loop with flow.continueWith`
    return { code, message }
  }

  const bytes = valueBytesOf(record)
  if (bytes <= VALUE_BYTES_MAX) return undefined
  const message = `with ${what} the run would hold ${bytes} bytes, and the limit is ${VALUE_BYTES_MAX}: store large values elsewhere, and pass their keys`
  return { code, message }
}

/** Like `excessOf`, for the further limit on signals with a key. */
export function backlogExcessOf(record: RunRecord, what: string): Defect | undefined {
  const bytes = unreadSignals(record).reduce((sum, { value }) => sum + bytesOf(value), 0)
  if (bytes <= BACKLOG_BYTES_MAX) return undefined
  const message = `with ${what} the run would hold ${bytes} bytes of unread signals, and the limit is ${BACKLOG_BYTES_MAX}: send it again when the run has read the others, or send a smaller value`
  return { code, message }
}

export function childrenExcessOf(inputs: readonly Encoded[], what: string): Defect | undefined {
  const large = inputs.findIndex((input) => bytesOf(input) > VALUE_BYTES_MAX)
  if (large >= 0) {
    const message = `input ${large} of ${what} exceeds ${VALUE_BYTES_MAX} bytes: store large values elsewhere, and pass their keys`
    return { code, message }
  }

  const bytes = inputs.reduce((sum, input) => sum + bytesOf(input), 0)
  if (inputs.length <= CHILDREN_MAX && bytes <= CHILD_INPUT_BYTES_MAX) return undefined
  const message = `${what} has ${inputs.length} inputs of ${bytes} bytes, and the limits are ${CHILDREN_MAX} and ${CHILD_INPUT_BYTES_MAX}: divide them among several operations`
  return { code, message }
}

export function bytesOf(value: Encoded | undefined): number {
  return value === undefined ? 0 : (value.length / 4) * 3
}

function valueBytesOf(record: RunRecord): number {
  const { input, journal, signals, outcome, continued } = record
  let bytes = bytesOf(input) + bytesOf(continued?.firstInput)
  for (const { value, progress, outcomes = [] } of journal) {
    bytes += bytesOf(value) + bytesOf(progress)
    for (const each of outcomes) if (typeof each === 'string') bytes += bytesOf(each)
  }

  // A signal without a key is remembered for ever, so its name counts too.
  for (const { name, value } of continued?.signals ?? [])
    if (value !== undefined) bytes += name.length + bytesOf(value)
  for (const { value } of signals) bytes += bytesOf(value)
  for (const { key, value } of unreadSignals(record)) if (key !== undefined) bytes -= bytesOf(value)
  return outcome?.type === 'completed' ? bytes + bytesOf(outcome.value) : bytes
}
