import { appendFileSync, rmSync } from 'node:fs'
import { relative } from 'node:path'
import { stripVTControlCharacters } from 'node:util'

/** Of a failure's message; the whole of it stands further up in the log. */
const LINES_MAX = 8

/**
 * A reporter for Vitest that writes every failure to the file of `--outputFile.failures` as soon as its test file
 * ends: what no report in JSON holds is there too, errors of hooks and those that no test caught.
 */
export default class FailedTests {
  onInit(vitest) {
    this.path = vitest.config.outputFile.failures
    rmSync(this.path, { force: true })
  }

  onTestModuleEnd(testModule) {
    this.append(failuresIn(testModule))
  }

  onTestRunEnd(_testModules, unhandledErrors) {
    this.append(unhandledErrors.map((error) => `FAILED beside the tests\n${firstLines(error)}`))
  }

  append(failures) {
    if (failures.length > 0) appendFileSync(this.path, `${failures.join('\n')}\n`)
  }
}

/** Each names the file, the test, and what is wrong in a few lines. */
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

/** The message, what was expected, and where. */
function firstLines({ message, diff, stacks }) {
  const [frame] = stacks ?? []
  const told = stripVTControlCharacters(`${message}\n${diff ?? ''}`)
    .split('\n')
    .filter(Boolean)
  if (frame) told.splice(LINES_MAX - 1, told.length, `at ${relative('.', frame.file)}:${frame.line}`)
  return told
    .slice(0, LINES_MAX)
    .map((line) => `    ${line}`)
    .join('\n')
}
