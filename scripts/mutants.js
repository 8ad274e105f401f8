// `npm run mutants`: applies each deliberate bug of test/mutants to the source, one at a time, and checks that a test fails.
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { createVitest } from 'vitest/node'
import { isTimeout } from '../test/mutants/timeouts.js'
import { failuresIn } from './test-reporter.js'

/** Ends a run in which no test file has finished for this long: a mutant has made a test loop without yielding. */
const STALL_MS = 900_000
/** A timeout proves a hang only if the same test passed in the control run within this share of the time. */
const CONTROL_SHARE_MAX = 0.5

const HELP = `npm run mutants -- [options] [WORDS]

Applies each deliberate bug of test/mutants to the source, one at a time, and checks that a test fails.
A control run with the same time limits and effort checks that those tests pass without a mutant.
A timeout counts as a catch only for a mutant with \`hangs: true\`.

WORDS          only the mutants whose id contains them, such as raft
--area NAME    only the mutants of src/NAME, or of sim/ if NAME is sim; may be given several times
--id ID        only the mutant with exactly this id; may be given several times
--self-test    runs mutants with known verdicts instead, of which five must survive
--json         prints killed, total and the ids of the survivors as a last line of JSON
--report FILE  writes the ids of the caught mutants and the problems of the run as JSON
--help         prints this text`

const startedMs = Date.now()
const { json, report, ...selection } = readArguments()
process.env.FENBU_MUTANTS = JSON.stringify(selection)

/** The failed tests of each mutant, by its id. */
const failures = new Map()
/** Errors of files that could not be loaded with a mutant, by its id. They are no catch. */
const loadErrors = new Map()
/** Duration of each test that passed in the control run, by file and title. */
const controlMs = new Map()
const unfinished = new Set()
const problems = []

const vitest = await createVitest('test', {
  config: 'test/mutants/vitest.config.ts',
  watch: false,
  // Mutants that hang keep a worker waiting, not computing.
  maxWorkers: 2 * availableParallelism(),
  reporters: [
    {
      onTestModuleStart: (testModule) => unfinished.add(describeRun(testModule)),
      onTestModuleEnd: record,
    },
  ],
})
const stallTimer = setTimeout(finish, STALL_MS)
await vitest.start()
await vitest.close()
finish()

function record(testModule) {
  stallTimer.refresh()
  unfinished.delete(describeRun(testModule))
  const { project, children, relativeModuleId: file } = testModule
  if (!project.config.provide.mutant) return recordControl(testModule)
  const failed = [...children.allTests('failed')].map((test) => ({
    key: `${file} > ${test.fullName}`,
    timedOut: isTimeout(test.result().errors[0]),
    ms: test.diagnostic().duration,
  }))
  failures.set(project.name, [...(failures.get(project.name) ?? []), ...failed])
  if (testModule.errors().length > 0) loadErrors.set(project.name, testModule.errors()[0].message)
  for (const { key, timedOut, ms } of failed)
    console.log(
      `${project.name}: ${timedOut ? 'timed out' : 'failed'} in ${(ms / 1000).toFixed(1)} s: ${key}`,
    )
}

function recordControl(testModule) {
  const passed = [...testModule.children.allTests('passed')]
  for (const test of passed)
    controlMs.set(`${testModule.relativeModuleId} > ${test.fullName}`, test.diagnostic().duration)
  const failed = failuresIn(testModule).filter((failure) => !failure.startsWith('SKIPPED'))
  if (failed.length === 0 && passed.length === 0) failed.push(`no test ran in ${testModule.relativeModuleId}`)
  problems.push(...failed.map((failure) => `CONTROL RUN: ${failure}`))
}

/** Returns why a mutant does not count as caught, or undefined if it does. */
function survival({ name, config }) {
  const { why, hangs } = config.provide.mutant
  const failed = (failures.get(name) ?? []).filter(({ key }) => controlMs.has(key))
  if (failed.some(({ timedOut }) => !timedOut)) return undefined
  if (failed.length === 0) return loadErrors.get(name) ?? `no test that passes without it failed. ${why}`
  if (!hangs) return 'a test timed out, but the mutant does not declare `hangs: true`'
  if (failed.some(({ key, ms }) => controlMs.get(key) <= CONTROL_SHARE_MAX * ms)) return undefined
  return 'a test timed out, but it was nearly as slow in the control run'
}

function finish() {
  const mutants = vitest.projects.filter(({ config }) => config.provide.mutant)
  const survivors = mutants.filter((mutant) => survival(mutant) !== undefined)
  for (const run of unfinished) problems.push(`UNFINISHED ${run}`)
  const caught = mutants.filter((mutant) => !survivors.includes(mutant)).map(({ name }) => name)
  if (report) writeFileSync(report, JSON.stringify({ caught, problems }))
  for (const mutant of survivors) problems.push(`SURVIVED ${mutant.name}: ${survival(mutant)}`)
  for (const problem of problems) console.error(problem)
  const killed = caught.length
  console.log(`${mutants.length} mutants, ${killed} caught, ${Math.round((Date.now() - startedMs) / 1000)} s`)
  if (json)
    console.log(
      JSON.stringify({ killed, total: mutants.length, survived: survivors.map(({ name }) => name) }),
    )
  process.exit(problems.length === 0 ? 0 : 1)
}

function describeRun({ project, relativeModuleId }) {
  return `${project.name} in ${relativeModuleId}`
}

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      options: {
        area: { type: 'string', multiple: true, default: [] },
        id: { type: 'string', multiple: true, default: [] },
        report: { type: 'string' },
        'self-test': { type: 'boolean' },
        json: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
      allowPositionals: true,
    })
    if (!values.help)
      return {
        words: positionals.join(' '),
        areas: values.area,
        ids: values.id,
        report: values.report,
        selfTest: values['self-test'],
        json: values.json,
      }
    console.log(HELP)
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`)
    process.exit(2)
  }
  process.exit(0)
}
