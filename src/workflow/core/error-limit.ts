// The errors in a journal have a size limit of their own, and are shortened to it. An outage decides how many
// there are, so no deploy could repair a run that they had made stuck.
import { bytesOf } from './limits.ts'
import type { Entry, StoredError, StoredOutcome } from './run.ts'

const ERROR_BYTES_MAX = 256 * 1024
/** The size that the first error of an operation may have even if the limit is used up. */
const FIRST_BYTES_MIN = 200

/** The bytes that these entries leave for the errors of the next operation. */
export function errorRoomAfter(entries: readonly Entry[]): number {
  let room = ERROR_BYTES_MAX
  for (const { error, outcomes = [] } of entries) room -= errorBytesOf(error ? [error] : outcomes)
  return Math.max(0, room)
}

export function errorBytesOf(outcomes: readonly StoredOutcome[]): number {
  return outcomes.filter(isError).reduce((sum, error) => sum + sizeOf(error), 0)
}

/** Shortens an error only if it exceeds `room`. */
export function fitted(error: StoredError, room: number): StoredError {
  return shortened(error, Math.max(FIRST_BYTES_MIN, room))
}

/**
 * Shortens the longest errors until all take about half of `room`, which leaves some for later operations.
 * The first error gets a larger share, because a function usually throws or reports that one.
 */
export function withShortErrors(outcomes: readonly StoredOutcome[], room: number): StoredOutcome[] {
  const first = outcomes.findIndex(isError)
  const share = shareOf(outcomes.filter(isError).map(sizeOf), room / 2)

  return outcomes.map((outcome, position) => {
    if (!isError(outcome)) return outcome
    return position === first ? fitted(outcome, Math.max(share, room / 8)) : shortened(outcome, share)
  })
}

/** The largest size to which all of `sizes` can be cut so that their sum is within `total`. */
function shareOf(sizes: readonly number[], total: number): number {
  let left = total
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = left / (sizes.length - index)
    if (size > share) return share
    left -= size
  }
  return total
}

/** Keeps the name and the code, and prefers the data to the message, because programs decide by those. */
function shortened(error: StoredError, bytesMax: number): StoredError {
  if (sizeOf(error) <= bytesMax) return error

  const data = bytesOf(error.data) < bytesMax ? error.data : undefined
  const length = Math.max(0, bytesMax - bytesOf(data) - 1)

  // Half of a surrogate pair could not be encoded as UTF-8.
  const message = `${error.message.slice(0, length).replace(/\p{Surrogate}$/u, '')}…`
  return { name: error.name, code: error.code, isDeclared: error.isDeclared, message, data }
}

function sizeOf({ message, cause, data }: StoredError): number {
  return message.length + (cause?.length ?? 0) + bytesOf(data)
}

function isError(outcome: StoredOutcome): outcome is StoredError {
  return typeof outcome === 'object'
}
