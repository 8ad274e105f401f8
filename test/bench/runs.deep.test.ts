// This test builds a release, and runs a real bench twice.
import { expect, it } from 'vitest'
import { LATEST_RELEASE } from '../release/released-build.js'
import { bench } from './command.ts'

it('runs a bench on a commit and on the working tree', () => {
  const commit = LATEST_RELEASE
  const { status, stdout, stderr } = bench('storage', '--quick', '--against', commit)
  expect(status, stderr).toBe(0)
  expect(stderr).toMatch(new RegExp(`1 of 1: ${commit}.*1 of 1: the working tree`, 's'))
  expect(stdout).toMatch(/^\| ratios\.\S+ \| [\d.]+ \| [\d.]+ \| [\d.]+ \|/m)

  expect(bench('storage', '--against', 'no-such-commit')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('is not a commit'),
  })
})
