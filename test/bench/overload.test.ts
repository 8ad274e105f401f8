import { expect, it } from 'vitest'
import { goodputOf } from '../../bench/overload/load.js'

it('counts as goodput only the successes within the timeout, after the skipped windows', () => {
  const ended = [
    { atMs: 999, latencyMs: 10 },
    { atMs: 1_000, latencyMs: 100 },
    { atMs: 1_500, latencyMs: 200 },
    { atMs: 1_999, latencyMs: 500 },
    { atMs: 2_100, latencyMs: 501 },
    { atMs: 2_200, latencyMs: 1, error: 'REJECTED' },
  ]
  expect(goodputOf(ended, { capacity: 4, timeoutMs: 500, windowMs: 1_000, windows: 3, skipped: 1 })).toEqual({
    share: 0.375,
    shares: [0.75, 0],
    latencyMs: 200,
    failures: { late: 1, REJECTED: 1 },
  })
})
