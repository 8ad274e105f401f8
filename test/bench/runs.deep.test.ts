// These tests run real benches, which use every core for several seconds.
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

it('measures calls against raw frames of the same size, and prints nothing but the figures as JSON', () => {
  const { status, stdout, stderr } = bench('rpc', '--quick', '--json', '--only', 'raw')
  expect(stderr).toContain('round 1')
  expect(status, stderr).toBe(0)
  const figures = JSON.parse(stdout)
  expect(figures).toMatchObject({
    bench: 'rpc',
    quick: true,
    ratios: { raw: expect.any(Number), latency: expect.any(Number) },
  })
  const { raw, fenbu } = figures.cases.text64
  expect(raw).toMatchObject({ requestBytes: fenbu.requestBytes, replyBytes: fenbu.replyBytes })
  expect(fenbu.requestBytes).toBeGreaterThan(1024)
})
