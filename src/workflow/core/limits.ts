// Each operation rewrites the whole row, so the size of a record is limited.
import type { Defect, Encoded, RunRecord } from './run.ts'

/** Most operations of one run, and most signals. */
const ENTRIES_MAX = 1_000
/** Most bytes of a run's input, results, errors and signals together. */
const VALUE_BYTES_MAX = 256 * 1024

/** The defect of a record that is beyond a limit. `what` names the part that was added last. */
export function excessOf(record: RunRecord, what: string): Defect | undefined {
  const code = 'WORKFLOW_TOO_LARGE'
  if (record.journal.length > ENTRIES_MAX || record.signals.length > ENTRIES_MAX) {
    const message = `${what} exceeds the limit of ${ENTRIES_MAX} operations and ${ENTRIES_MAX} signals in a run: continue the work in a new run`
    return { code, message }
  }

  const bytes = valueBytesOf(record)
  if (bytes <= VALUE_BYTES_MAX) return undefined
  const message = `with ${what} the run would hold ${bytes} bytes, and the limit is ${VALUE_BYTES_MAX}: store large values elsewhere, and pass their keys`
  return { code, message }
}

export function bytesOf(value: Encoded | undefined): number {
  return value === undefined ? 0 : (value.length / 4) * 3
}

function valueBytesOf({ input, journal, signals, outcome }: RunRecord): number {
  let bytes = bytesOf(input)
  for (const { value, error } of journal)
    bytes +=
      bytesOf(value) + bytesOf(error?.data) + (error?.message.length ?? 0) + (error?.cause?.length ?? 0)
  for (const { value } of signals) bytes += bytesOf(value)
  return outcome?.type === 'completed' ? bytes + bytesOf(outcome.value) : bytes
}
