// Runs one batch of a part in a child process, and reports the items that `passed` and the names of what `failed`.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { dirname } from 'node:path'
import { compileSource } from '../../test/compiled-source.js'
import { vitestArguments } from '../test-levels.js'

const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP']
const REPORT = `.fenbu/deep/report-${process.pid}.json`

export async function runTestFiles(files, seed, env = {}) {
  await compileSource()
  const succeeded = await execute(vitestArguments(files, REPORT), {
    FENBU_COMPILED: '1',
    FENBU_SEEDS: process.env.FENBU_SEEDS ?? '1',
    FENBU_FIRST_SEED: String(seed),
    ...env,
  })
  return testResults(files, succeeded, takeReport())
}

/** Assigns the failures in the summary of `scripts/test-reporter.js` to files. A file that did not run has failed. */
export function testResults(files, succeeded, summary) {
  if (!summary?.isComplete) return batchFailure('Vitest did not finish', files)
  const failedFiles = summary.failures.map((failure) => failure.split(/\s/)[1])
  const failed = files.filter((file) => failedFiles.includes(file) || !(file in summary.durationsMs))
  if (failedFiles.some((file) => !files.includes(file)) || (!succeeded && failed.length === 0))
    return batchFailure('error outside a test', files)
  return { passed: files.filter((file) => !failed.includes(file)), failed }
}

export async function runMutants(ids) {
  const succeeded = await execute([
    'scripts/mutants.js',
    '--report',
    REPORT,
    ...ids.map((id) => `--id=${id}`),
  ])
  return mutantResults(ids, succeeded, takeReport())
}

/** Interprets the report of `scripts/mutants.js`. */
export function mutantResults(ids, succeeded, report) {
  if (!report) return batchFailure('the mutant run did not finish', ids)
  const failed = ids.filter((id) => !report.caught.includes(id))
  if (report.problems.length > 0 || (!succeeded && failed.length === 0))
    return batchFailure('the control run failed or a test file did not finish', ids)
  return { passed: report.caught, failed }
}

export async function runScript(name, protocol, args) {
  const succeeded = await execute([`scripts/${name}.js`, '--protocol', protocol, ...args])
  return succeeded ? { passed: [protocol], failed: [] } : { passed: [], failed: [protocol] }
}

/**
 * Runs Node and resolves to true if it exits with 0. Rejects if this process or the child was told to stop, or the child
 * was killed: that says nothing about the code under test.
 */
export async function execute(args, env = {}) {
  mkdirSync(dirname(REPORT), { recursive: true })
  rmSync(REPORT, { force: true })
  let received
  const forward = (signal) => {
    received = signal
    child.kill(signal)
  }
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward)
  const child = spawn(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } })
  const [status, endedBy] = await once(child, 'exit').finally(() => {
    for (const signal of FORWARDED_SIGNALS) process.off(signal, forward)
  })
  // Vitest handles a signal by exiting with 128 plus its number.
  const interruption = [...FORWARDED_SIGNALS, 'SIGKILL'].find(
    (signal) => signal === received || signal === endedBy || status === 128 + constants.signals[signal],
  )
  if (interruption) throw new Error(`Interrupted by ${interruption}. Run the command again to continue.`)
  return status === 0
}

/** The result of a failure that belongs to no single item: no item of the batch counts as passed. */
function batchFailure(reason, items) {
  return { passed: [], failed: [`${reason}, in the batch: ${items.join(', ')}`] }
}

function takeReport() {
  if (!existsSync(REPORT)) return undefined
  const report = JSON.parse(readFileSync(REPORT, 'utf8'))
  rmSync(REPORT)
  return report
}
