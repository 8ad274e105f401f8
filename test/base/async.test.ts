import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import { backoffMs, onAbort, sleep, withTimeout } from '../../src/base/index.ts'

/** Timers that fire when the test says so. */
function manualTimers() {
  const pending = new Set<() => void>()
  return {
    pending,
    fire: () => [...pending].map((action) => action()),
    after(_ms, action) {
      pending.add(action)
      return { cancel: () => pending.delete(action) }
    },
  }
}
const never = new Promise<string>(() => {})

it('sleep resolves when its timer fires', async () => {
  const timers = manualTimers()
  const slept = sleep(timers, 5).then(() => 'slept')
  expect(await Promise.race([slept, Promise.resolve().then(() => 'pending')])).toBe('pending')
  timers.fire()
  expect(await slept).toBe('slept')
})

describe('withTimeout', () => {
  it('returns the result, and leaves no timer and no listener', async () => {
    const [timers, { signal }] = [manualTimers(), new AbortController()]
    expect(await withTimeout(timers, 5, Promise.resolve('done'), () => 'late', signal)).toBe('done')
    expect([timers.pending.size, getEventListeners(signal, 'abort').length]).toEqual([0, 0])
  })

  it('settles like onTimeout when the time is up', async () => {
    const timers = manualTimers()
    const fallback = withTimeout(timers, 5, never, () => 'late')
    const failure = withTimeout(timers, 5, never, () => {
      throw new Error('late')
    })
    timers.fire()
    expect(await fallback).toBe('late')
    await expect(failure).rejects.toThrow('late')
  })

  it('rejects with the reason of an abort, unless the result is already there', async () => {
    const [timers, signal] = [manualTimers(), AbortSignal.abort('stop')]
    await expect(withTimeout(timers, 5, never, () => 'late', signal)).rejects.toBe('stop')
    expect(await withTimeout(timers, 5, Promise.resolve('done'), () => 'late', signal)).toBe('done')
  })
})

it('onAbort reports earlier and later aborts, but none after it was removed', () => {
  const reasons = []
  const controller = new AbortController()
  onAbort(AbortSignal.abort('earlier'), (reason) => reasons.push(reason))
  onAbort(controller.signal, (reason) => reasons.push(reason))
  onAbort(controller.signal, () => reasons.push('removed'))()
  controller.abort('later')
  expect(reasons).toEqual(['earlier', 'later'])
})

it('backoffMs doubles up to its cap, and jitter takes off at most half', () => {
  expect([0, 1, 2, 3, 5_000].map((doublings) => backoffMs(50, 300, doublings))).toEqual([
    50, 100, 200, 300, 300,
  ])
  expect(backoffMs(50, 300, 1, 0.5)).toBe(75)
  expect(backoffMs(0, 300, 5_000)).toBe(0)
})
