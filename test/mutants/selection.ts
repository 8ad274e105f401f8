// Setup file of the mutant runs: skips the tests that the mutant does not name, and those after the first catch.
import { relative } from 'node:path'
import { configureGlobal } from 'fast-check'
import { beforeEach, inject, vi } from 'vitest'
import { ROOT } from './root.ts'
import { isTimeout, WAIT_TIMED_OUT } from './timeouts.js'

/** For each test file, parts of the titles of the tests to run. The empty string matches every title. */
export type Selection = Readonly<Record<string, readonly string[]>>

declare module 'vitest' {
  interface ProvidedContext {
    selection: Selection
    /** Null in the control run, in which every selected test must pass. */
    mutant: { why: string; hangs: boolean } | null
  }
}

configureGlobal({ seed: 1 })

// `vi.waitFor` rethrows the last assertion error when its time is up, which would look like a catch.
const { waitFor } = vi
vi.waitFor = (callback, options) =>
  waitFor(callback, options).catch((error) => {
    throw new Error(`${WAIT_TIMED_OUT}: ${error.message}`)
  })

let isCaught = false

beforeEach(({ task, skip, onTestFailed }) => {
  const titles = inject('selection')[relative(ROOT, task.file.filepath)] ?? []
  skip(isCaught || !titles.some((title) => task.name.includes(title)))
  onTestFailed(() => {
    const mutant = inject('mutant')
    isCaught = mutant !== null && (mutant.hangs || !isTimeout(task.result?.errors?.[0]))
  })
})
