// `npm run mutants`: breaks the source in every way that test/mutants lists, one at a time.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { parseArgs } from 'node:util'
import { createVitest } from 'vitest/node'
import { failuresIn } from './failed-tests.js'

/** A mutant may make its test go round for ever; that is no proof that anybody notices. */
const RUN_MS_MAX = 1_500_000
/** What `.ci/run` shows at its end. */
const FAILURES_FILE = '.fenbu/failed-mutants.txt'

const HELP = `npm run mutants -- [options] [WORDS]

Breaks the source in every way that test/mutants lists, one at a time, and demands that a test notices.

WORDS     only the mutants whose id holds them, such as raft
--json    the last line is JSON: killed, total, and the ids of those that survived
--help    this text`

const startedMs = Date.now()
const { words, json } = readArguments()
if (words) process.env.FENBU_MUTANTS = words
mkdirSync('.fenbu', { recursive: true })
rmSync(FAILURES_FILE, { force: true })

/** What became of each mutant, by its id. */
const results = new Map()
/** Why those matter that a test file did not notice. */
const survivors = new Map()
/** The test that each test file has come to; a file that ended is no longer there. */
const running = new Map()
/** What is wrong with the tests as they are without a mutant. */
const problems = []
const vitest = await createVitest('test', {
  config: 'test/mutants/vitest.config.ts',
  watch: false,
  // Many mutants are caught because something never comes, which is waited for.
  maxWorkers: 4,
  reporters: [
    {
      onTestRunStart: (files) => files.forEach((file) => void running.set(keyOf(file), 'its start')),
      onTestCaseReady({ module, name }) {
        if (running.has(keyOf(module))) running.set(keyOf(module), `"${name}"`)
      },
      onTestModuleEnd: judge,
    },
  ],
})
// Failures are what is wanted here: they must not end the run.
const timer = setTimeout(() => finish(), RUN_MS_MAX)
await vitest.start()
clearTimeout(timer)
await vitest.close()
finish()

/** Ends the process where they ask for help, or for something that there is not. */
function readArguments() {
  try {
    const options = { json: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } }
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    if (!values.help) return { words: positionals.join(' '), json: values.json === true }
    console.log(HELP)
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`)
    process.exit(2)
  }
  process.exit(0)
}

/** A test must fail; a file that cannot even be loaded has noticed nothing. */
function judge(testModule) {
  const { name } = testModule.project
  running.delete(keyOf(testModule))
  if (name === 'unchanged') return judgeUnchanged(testModule)
  // A mutant may have several test files; one that notices is enough.
  const failed = [...testModule.children.allTests('failed')]
  if (failed.length === 0) {
    if (!results.get(name)) results.set(name, false)
    survivors.set(name, testModule.errors()[0]?.message ?? testModule.project.config.provide.why)
    return
  }
  if (results.get(name)) return
  results.set(name, true)
  // With the tests before it that noticed nothing: a `title` saves their time.
  const tookMs = testModule.diagnostic().duration
  console.log(`caught    ${name}: by "${failed[0].name}" in ${(tookMs / 1000).toFixed(1)} s`)
}

/** A test that fails anyway notices nothing; tests that no mutant names are skipped. */
function judgeUnchanged(testModule) {
  const failures = failuresIn(testModule).filter((failure) => !failure.startsWith('SKIPPED'))
  const isTested = [...testModule.children.allTests('passed')].length > 0
  if (failures.length === 0 && !isTested)
    failures.push(`FAILED ${testModule.relativeModuleId}\n    no test ran`)
  problems.push(...failures.map((failure) => `WITHOUT A MUTANT ${failure}`))
}

function finish() {
  for (const [key, at] of running) problems.push(`UNFINISHED ${key}: it has come to ${at}`)
  for (const [name, why] of survivors) if (!results.get(name)) problems.push(`SURVIVED ${name}: ${why}`)
  for (const problem of problems) console.error(problem)
  if (problems.length > 0) writeFileSync(FAILURES_FILE, `${problems.join('\n')}\n`)
  const mutants = vitest.projects.map(({ name }) => name).filter((name) => name !== 'unchanged')
  const caught = mutants.filter((name) => results.get(name)).length
  const tookS = Math.round((Date.now() - startedMs) / 1000)
  console.log(`${mutants.length} mutants, ${caught} caught, ${tookS} s`)
  if (json) {
    const survived = mutants.filter((name) => !results.get(name))
    console.log(JSON.stringify({ killed: caught, total: mutants.length, survived }))
  }
  process.exit(problems.length === 0 && caught === mutants.length ? 0 : 1)
}

/** A file runs for several mutants. */
function keyOf({ project, moduleId }) {
  return `${project.name} in ${relative('.', moduleId)}`
}
