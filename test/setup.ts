// Runs before each test file.
import { configureGlobal } from 'fast-check'
import { afterAll, expect, vi } from 'vitest'
import { firstSeed } from './effort.ts'

configureGlobal({ seed: firstSeed })

// Most test files share a process with the files before them, so each must leave the process as it found it.
const before = processState()
afterAll(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
  expect(processState(), 'state that this file leaves to the next one').toEqual(before)
})

function processState() {
  return { fakeTimers: vi.isFakeTimers(), cwd: process.cwd(), env: { ...process.env }, now: Date.now }
}
