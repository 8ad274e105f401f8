// Stores the results of the deep run, and the progress within a part that has not passed yet.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** Ignored by git. Each area has a file with its results, and a directory with the progress of its parts. */
export const RECORD_DIRECTORY = '.fenbu/deep'

/** The last result of the part, or undefined if it has never run to its end. */
export function readResult(root, { area, name }) {
  return readArea(root, area)[name]
}

export function writeResult(root, { area, name }, result) {
  const results = Object.entries({ ...readArea(root, area), [name]: result })
  write(areaPath(root, area), Object.fromEntries(results.sort(([a], [b]) => (a < b ? -1 : 1))))
}

/** The `codeHash`, the `seed` and the `passed` items of an earlier attempt at the part, or undefined. */
export function readProgress(root, part) {
  return read(
    progressPath(root, part),
    ({ codeHash, seed, passed }) =>
      typeof codeHash === 'string' && Number.isInteger(seed) && Array.isArray(passed),
  )
}

export function writeProgress(root, part, progress) {
  write(progressPath(root, part), progress)
}

export function removeProgress(root, part) {
  rmSync(progressPath(root, part), { force: true })
}

function readArea(root, area) {
  return read(areaPath(root, area), (results) => Object.values(results).every(isResult)) ?? {}
}

function isResult(value) {
  return (
    ['passed', 'failed'].includes(value?.result) &&
    [value.commit, value.codeHash, value.date].every((text) => typeof text === 'string') &&
    [value.seconds, value.seed].every(Number.isInteger) &&
    typeof value.uncommittedChanges === 'boolean' &&
    Array.isArray(value.failed)
  )
}

function areaPath(root, area) {
  return join(root, RECORD_DIRECTORY, `${area}.json`)
}

function progressPath(root, { area, name }) {
  return join(root, RECORD_DIRECTORY, area, `${name}.json`)
}

function read(path, isValid) {
  if (!existsSync(path)) return undefined
  const text = readFileSync(path, 'utf8')
  try {
    const value = JSON.parse(text)
    if (value?.constructor !== Object || !isValid(value))
      throw new Error('a field is missing or has the wrong type')
    return value
  } catch (cause) {
    throw new Error(`${path} is damaged: ${cause.message}. Repair it, or delete it to run its parts again.`, {
      cause,
    })
  }
}

/** Replaces the file atomically. */
function write(path, value) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.tmp`, `${JSON.stringify(value, null, 2)}\n`, { flush: true })
  renameSync(`${path}.tmp`, path)
}
