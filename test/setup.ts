// Runs before each test file.
import { configureGlobal } from 'fast-check'
import { afterAll, beforeEach, expect, vi } from 'vitest'
import { resetLogRate } from '../src/platform/telemetry/log-rate.ts'
import { firstSeed } from './effort.ts'
import { releaseDatabases } from './interop/shared-engines.ts'

configureGlobal({ seed: firstSeed })

// Once a file's shared server is broken, each of its remaining tests would wait for a timeout. The gate reports skipped
// tests as failures, and other files still run.
const FAILING_SECONDS_MAX = 120
let failingSeconds = 0
beforeEach(({ skip, onTestFailed }) => {
  skip(failingSeconds > FAILING_SECONDS_MAX, 'earlier tests of this file took long to fail')
  // Fake timers do not replace `uptime`.
  const startSeconds = process.uptime()
  onTestFailed(() => {
    failingSeconds += process.uptime() - startSeconds
  })
})

// The log's rate limit belongs to the process, so a test would lose records to the tests and files before it.
resetLogRate()
beforeEach(resetLogRate)

// Vitest runs these hooks in reverse order, so this one follows the file's own, and the one below that restores `fetch`.
afterAll(releaseDatabases)

// Most test files share a process with the files before them, so each must leave the process as it found it.
const before = processState()
afterAll(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
  expect(processState(), 'state that this file leaves to the next one').toEqual(before)
})

function processState() {
  const signalListeners = ['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => process.listenerCount(signal))
  const env = { ...process.env }
  return { fakeTimers: vi.isFakeTimers(), cwd: process.cwd(), env, now: Date.now, signalListeners }
}

// Vitest does this only for the first file of a process. A real exit would end the process without naming its caller.
process.exit = (code) => {
  throw new Error(`process.exit(${code ?? ''}) was called in the process of the tests`)
}
