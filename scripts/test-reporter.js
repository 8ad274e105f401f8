import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { stripVTControlCharacters } from 'node:util'

/** Lines of a failure's message in the summary. The full message is further up in the log. */
const LINES_MAX = 8

/**
 * A Vitest reporter that writes the counts, the failures and the duration of each file to `--outputFile.summary`, for
 * `scripts/test-summary.js`. Unlike Vitest's JSON report, it includes errors of hooks and unhandled errors. A skipped test
 * counts as a failure.
 */
export default class SummaryReporter {
  summary = { passed: 0, failures: [], durationsMs: {}, isComplete: false }

  onInit(vitest) {
    this.path = vitest.config.outputFile.summary
    mkdirSync(dirname(this.path), { recursive: true })
  }

  onTestModuleEnd(testModule) {
    const { collectDuration, duration } = testModule.diagnostic()
    const { durationsMs, failures } = this.summary
    const file = testModule.relativeModuleId
    durationsMs[file] = (durationsMs[file] ?? 0) + Math.round(collectDuration + duration)
    this.summary.passed += [...testModule.children.allTests('passed')].length
    failures.push(...failuresIn(testModule))
    this.write()
  }

  onTestRunEnd(testModules, unhandledErrors) {
    // The error of a process that has died does not name its file.
    if (unhandledErrors.length > 0)
      for (const testModule of testModules)
        if (['queued', 'pending'].includes(testModule.state()))
          this.summary.failures.push(`UNFINISHED ${testModule.relativeModuleId}`)
    this.summary.failures.push(...unhandledErrors.map((error) => `UNHANDLED ERROR\n${firstLines(error)}`))
    this.summary.isComplete = true
    this.write()
  }

  write() {
    writeFileSync(this.path, JSON.stringify(this.summary))
  }
}

/** Describes each test of a file that did not pass: the file, the title and the first lines of the error. */
export function failuresIn(testModule) {
  const file = testModule.relativeModuleId
  const failures = testModule.errors().map((error) => `FAILED ${file}\n${firstLines(error)}`)
  for (const suite of testModule.children.allSuites())
    for (const error of suite.errors())
      failures.push(`FAILED ${file} > ${suite.fullName}\n${firstLines(error)}`)
  for (const test of testModule.children.allTests()) {
    const { state, errors = [] } = test.result()
    if (state === 'failed')
      failures.push([`FAILED ${file} > ${test.fullName}`, ...errors.map(firstLines)].join('\n'))
    else if (state !== 'passed') failures.push(`${state.toUpperCase()} ${file} > ${test.fullName}`)
  }
  return failures
}

/** The start of the message and the diff, and the location. */
function firstLines({ message, diff, stacks }) {
  const [frame] = stacks ?? []
  const lines = stripVTControlCharacters(`${message}\n${diff ?? ''}`)
    .split('\n')
    .filter(Boolean)
  if (frame) lines.splice(LINES_MAX - 1, lines.length, `at ${relative('.', frame.file)}:${frame.line}`)
  return lines
    .slice(0, LINES_MAX)
    .map((line) => `    ${line}`)
    .join('\n')
}
