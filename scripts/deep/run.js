// Decides which parts run, runs them in batches, and records their results.
import { randomInt } from 'node:crypto'
import { readProgress, readResult, removeProgress, writeProgress, writeResult } from './record.js'
import { printStatus, stateOf, titleOf } from './status.js'
import { readWorkingTree } from './working-tree.js'

/** Items in one child process. A kill loses at most one batch; each batch starts Vitest and its engines again. */
const BATCH_ITEMS_MAX = 10
/** Any other `FENBU_` variable may shorten tests or change what they check, as `FENBU_SEED` and `FENBU_ROUNDS` do. */
const ALLOWED_VARIABLES = ['FENBU_SEEDS', 'FENBU_CHROMIUM']

/**
 * Runs the selected parts that have not passed on their present inputs, prints the status, and resolves to true if all have passed.
 * `scripts/test-deep.js --help` describes the options.
 */
export async function runDeep({ root, allParts, env, log, areas = [], kinds, seed, again, status }) {
  const parts = allParts.filter(
    ({ area, kind }) => (areas.length === 0 || areas.includes(area)) && (!kinds || kinds.includes(kind)),
  )
  if (parts.length === 0) throw new Error('No part matches these areas and --only. --status lists all parts.')
  const tree = readWorkingTree(root)
  const report = () => printStatus({ root, parts, tree: readWorkingTree(root), log })
  if (status) return report()

  const override = overrideIn(env)
  const notice = override && `This run is not recorded, because ${override} may change the tests.`
  if (override) log(notice)
  const restart = again || seed !== undefined || override !== undefined
  const pending = parts.filter(
    (part) => stateOf(readResult(root, part), tree.hashOf(part)) !== 'passed' || restart,
  )
  const run = { root, tree, log, seed, restart, isRecorded: override === undefined }
  const failedTitles = []
  for (const [index, part] of pending.entries())
    if (!(await runPart(part, `part ${index + 1} of ${pending.length}`, run)))
      failedTitles.push(titleOf(part))

  log('== Record')
  const allPassed = report()
  if (override) {
    log(notice)
    for (const title of failedTitles) log(`Failed in this run: ${title}`)
  }
  return allPassed && failedTitles.length === 0
}

async function runPart(part, position, run) {
  const { root, tree, log, isRecorded } = run
  const { commit, uncommittedChanges } = tree
  const codeHash = tree.hashOf(part)
  const startedMs = Date.now()
  const progress = initialProgress(part, codeHash, run)
  const items = part.items.filter((item) => !progress.passed.includes(item))
  const failed = []
  if (isRecorded) writeProgress(root, part, progress)
  for (let start = 0; start < items.length; start += BATCH_ITEMS_MAX) {
    const batch = items.slice(start, start + BATCH_ITEMS_MAX)
    const done = part.items.length - items.length + start
    log(`== ${titleOf(part)} (${position}, ${done} of ${part.items.length} done, seed ${progress.seed})`)
    const outcome = await part.run(batch, progress.seed)
    if (readWorkingTree(root).hashOf(part) !== codeHash)
      throw new Error(
        `The inputs of "${titleOf(part)}" changed during the run, so its result was not recorded. Check git status, and run the command again.`,
      )
    progress.passed.push(...outcome.passed)
    failed.push(...outcome.failed)
    if (isRecorded) writeProgress(root, part, progress)
  }

  const result = failed.length === 0 ? 'passed' : 'failed'
  const seconds = Math.round((Date.now() - startedMs) / 1000)
  if (isRecorded) {
    const date = new Date().toISOString().replace(/\.\d+Z$/, 'Z')
    writeResult(root, part, {
      result,
      commit,
      uncommittedChanges,
      codeHash,
      date,
      seconds,
      seed: progress.seed,
      failed,
    })
    if (result === 'passed') removeProgress(root, part)
  }
  log(`== ${titleOf(part)}: ${result} in ${seconds} s`)
  return result === 'passed'
}

/** Continues an attempt on the same code. A part that has not passed keeps its seed: a fresh one could hide a failure. */
function initialProgress(part, codeHash, { root, seed, restart }) {
  const earlier = readProgress(root, part)
  const last = readResult(root, part)
  const failedSeed = last?.result === 'failed' ? last.seed : undefined
  const nextSeed = seed ?? failedSeed ?? earlier?.seed ?? randomInt(2 ** 30)
  const continues = !restart && earlier?.codeHash === codeHash && earlier.seed === nextSeed
  return { codeHash, seed: nextSeed, passed: continues ? earlier.passed : [] }
}

/** The name of a variable with which a run does not count, or undefined. */
function overrideIn(env) {
  const hasFullEffort = Number(env.FENBU_SEEDS ?? 1) >= 1
  if (!hasFullEffort) return 'FENBU_SEEDS'
  return Object.keys(env).find((name) => name.startsWith('FENBU_') && !ALLOWED_VARIABLES.includes(name))
}
