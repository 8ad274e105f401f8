import { performance } from 'node:perf_hooks'
import { afterEach, expect, it, vi } from 'vitest'
import { LoopDelay } from '../../src/governance/guard/loop-delay.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

it('the event-loop monitor runs only while it is read', () => {
  vi.useFakeTimers()
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now())
  const delay = new LoopDelay(50, 0)
  for (let nowMs = 0; nowMs < 10_000; nowMs += 1_000) {
    delay.at(nowMs)
    vi.advanceTimersByTime(1_000)
    expect(vi.getTimerCount()).toBe(1)
  }
  vi.advanceTimersByTime(4_000)
  expect(vi.getTimerCount()).toBe(0)
  expect(delay.at(14_000)).toBe(0)
  expect(vi.getTimerCount()).toBe(1)
  vi.advanceTimersByTime(4_000)
})
