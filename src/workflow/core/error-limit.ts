// The errors in a journal have a size limit of their own, and are shortened to it. An outage decides how many
// there are, so no deploy could repair a run that they had made stuck.
import { bytesOf } from './limits.ts'
import type { Entry, StoredError, StoredOutcome } from './run.ts'

const ERROR_BYTES_MAX = 256 * 1024
/** The size that the first error of an operation may have even if the limit is used up. */
const FIRST_BYTES_MIN = 200
const ELLIPSIS_BYTES = 3

const encoder = new TextEncoder()

/** The bytes that these entries leave for the errors of the next operation. */
export function errorRoomAfter(entries: readonly Entry[]): number {
  let room = ERROR_BYTES_MAX
  for (const { error, outcomes = [] } of entries) room -= errorBytesOf(error ? [error] : outcomes)
  return Math.max(0, room)
}

/** The limit counts each character of a text as one byte, so that it does not depend on the language. */
export function errorBytesOf(outcomes: readonly StoredOutcome[]): number {
  return outcomes.filter(isError).reduce((sum, error) => sum + textOf(error).length + bytesOf(error.data), 0)
}

/** Shortens an error only if it exceeds `room`. */
export function fitted(error: StoredError, room: number): StoredError {
  return errorBytesOf([error]) <= room ? error : shortened(error, Math.max(FIRST_BYTES_MIN, room))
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

/** Keeps the name, the code and the status, and prefers the data to the message, because programs decide by those. */
function shortened(error: StoredError, bytesMax: number): StoredError {
  if (sizeOf(error) <= bytesMax) return error

  const data = bytesOf(error.data) < bytesMax ? error.data : undefined
  const kept = new Uint8Array(Math.max(0, Math.floor(bytesMax) - bytesOf(data) - ELLIPSIS_BYTES))
  const message = `${error.message.slice(0, encoder.encodeInto(error.message, kept).read)}…`
  const { name, code, httpStatus, isDeclared } = error
  return { name, code, isDeclared, message, data, ...(httpStatus && { httpStatus }) }
}

/** Counts UTF-8, as the limit on results does, because a function may return the shortened errors. */
function sizeOf(error: StoredError): number {
  return encoder.encode(textOf(error)).length + bytesOf(error.data)
}

function textOf({ message, cause = '' }: StoredError): string {
  return message + cause
}

function isError(outcome: StoredOutcome): outcome is StoredError {
  return typeof outcome === 'object'
}
