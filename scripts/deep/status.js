// Derives the state of each part from the record, and prints it.
import { readResult } from './record.js'

const STATES = ['passed', 'outdated', 'never run', 'failed']

/** One of `STATES`. A pass on other inputs than the present ones is `outdated`. */
export function stateOf(result, presentHash) {
  if (!result) return 'never run'
  if (result.result === 'failed') return 'failed'
  return result.codeHash === presentHash ? 'passed' : 'outdated'
}

/** Prints a line for each part, failures last, and the totals. Returns true if every part has passed. */
export function printStatus({ root, parts, tree, log }) {
  const rows = parts.map((part) => {
    const result = readResult(root, part)
    return { part, result, state: stateOf(result, tree.hashOf(part)) }
  })
  const totals = STATES.map((state) => {
    const matching = rows.filter((row) => row.state === state)
    for (const { part, result } of matching) {
      const details = result ? describe(result) : ''
      log(`${state.padEnd(10)} ${titleOf(part).padEnd(36)} ${details}`.trimEnd())
      for (const name of result?.failed ?? []) log(`             ${name}`)
    }
    return `${matching.length} ${state}`
  })
  log(`Parts: ${totals.join(', ')}`)
  return rows.every(({ state }) => state === 'passed')
}

export function titleOf({ area, name }) {
  return `${area}: ${name}`
}

function describe({ commit, uncommittedChanges, date, seconds, seed }) {
  const version = uncommittedChanges ? `${commit} with uncommitted changes` : commit
  return `${version}, ${date}, ${seconds} s, seed ${seed}`
}
