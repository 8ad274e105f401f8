import { expect, it, onTestFinished, vi } from 'vitest'
import { log } from '../../../src/platform/telemetry/log.ts'
import { resetLogRate } from '../../../src/platform/telemetry/log-rate.ts'
import { logged } from '../../server/logged.ts'

function logElections(count) {
  for (let epoch = 0; epoch < count; epoch++) log('leader.elected', { epoch })
}

it.each(['first', 'second'])('the %s test of a process has the whole rate limit of the log', () => {
  const records = logged('leader.elected')
  logElections(11)
  expect(records).toHaveLength(10)
})

it('a discarded window neither reports its dropped records nor ends the next window', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const reports = logged('log.suppressed')
  logElections(11)
  vi.advanceTimersByTime(5_000)

  resetLogRate()
  logElections(12)
  vi.advanceTimersByTime(5_000)
  logElections(1)
  vi.advanceTimersByTime(5_000)
  expect(reports).toMatchObject([{ suppressed: 'leader.elected', count: 3 }])
})
