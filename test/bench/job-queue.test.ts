import { expect, it } from 'vitest'
import { compareSides } from '../../bench/job-queue/comparisons.js'
import { beginningsOf } from '../../bench/job-queue/jobs.js'

const JOBS = { firstId: 7, count: 3 }
const logOf = (...ids: number[]) => ({ ids, timesMs: ids.map((id) => id * 10) })

it('orders the beginnings of jobs by id, whichever worker executed them', () => {
  expect(beginningsOf(JOBS, [logOf(9, 7), logOf(), logOf(8)])).toEqual([70, 80, 90])
})

it.each([
  ['job 8 did not run', [logOf(7, 9)]],
  ['job 7 ran twice', [logOf(7, 8), logOf(7)]],
  ['job 6 ran, but is not a job of this round', [logOf(6, 7, 8, 9)]],
  ['job 10 ran, but is not a job of this round', [logOf(7, 8, 9, 10)]],
])('refuses a round in which %s', (message, logs) => {
  expect(() => beginningsOf(JOBS, logs)).toThrow(message)
})

it('compares the speeds of the sides that have run, so that a longer latency is a ratio below 1', () => {
  const plain = [100, 200, 300].map((executed) => ({ executed, latencyMs: 10 }))
  const graphile = [400, 400, 400].map((executed) => ({ executed, latencyMs: 5 }))
  expect(compareSides({ plain, graphile, million: [{ executed: 150 }] })).toEqual({
    'executed: plain ÷ graphile': { ratio: 0.5, lowest: 0.25, highest: 0.75 },
    'executed: million ÷ plain': { ratio: 0.75, lowest: 0.75, highest: 0.75 },
    'latencyMs: plain ÷ graphile': { ratio: 0.5, lowest: 0.5, highest: 0.5 },
  })
})
