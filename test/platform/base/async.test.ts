import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import {
  abortable,
  abortableWait,
  backoffMs,
  boundedWait,
  onAbort,
  runWithTimeout,
  sleep,
  withTimeout,
} from '../../../src/platform/base/index.ts'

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

it('sleep and abortable reject with the reason of an abort', async () => {
  const [timers, controller] = [manualTimers(), new AbortController()]
  const waits = [sleep(timers, 5, controller.signal), abortable(never, controller.signal)]
  controller.abort('stop')
  for (const wait of waits) await expect(wait).rejects.toBe('stop')
  expect([timers.pending.size, getEventListeners(controller.signal, 'abort').length]).toEqual([0, 0])
})

describe('boundedWait', () => {
  it.each([
    ['a result', ({ resolve }) => resolve('done'), 'done'],
    ['an error', ({ reject }) => reject('failed'), 'failed'],
    ['the timeout', ({ timers }) => timers.fire(), 'late'],
    ['an abort', ({ controller }) => controller.abort('stop'), 'stop'],
  ])('ends with %s, undoes the wait once, and leaves no timer and no listener', async (_, end, outcome) => {
    const [timers, controller] = [manualTimers(), new AbortController()]
    const { signal } = controller
    let [wait, undone] = [{}, 0]
    const waiting = boundedWait(
      timers,
      { timeoutMs: 5, signal, timedOut: () => 'late' },
      (resolve, reject) => {
        wait = { resolve, reject }
        return () => undone++
      },
    )
    end({ ...wait, timers, controller })
    wait.resolve('second')
    expect(await waiting.catch((error) => error)).toBe(outcome)
    expect([undone, timers.pending.size, getEventListeners(signal, 'abort').length]).toEqual([1, 0, 0])
  })

  it('undoes a wait that ends while it begins', async () => {
    const timers = manualTimers()
    let undone = 0
    await boundedWait(timers, { timeoutMs: 5, timedOut: () => 'late' }, (resolve) => {
      resolve(undefined)
      return () => undone++
    })
    expect([undone, timers.pending.size]).toEqual([1, 0])
  })

  it('does not begin after an abort, and rejects if the beginning throws', async () => {
    const bounds = { timeoutMs: 5, timedOut: () => 'late' }
    const begin = () => {
      throw 'thrown'
    }
    const aborted = { ...bounds, signal: AbortSignal.abort('stop') }
    await expect(boundedWait(manualTimers(), aborted, begin)).rejects.toBe('stop')
    await expect(boundedWait(manualTimers(), bounds, begin)).rejects.toBe('thrown')
  })
})

describe('runWithTimeout', () => {
  it.each([
    ['the timeout', (timers) => timers.fire(), 'late'],
    ["the caller's abort", (_, controller) => controller.abort('stop'), 'stop'],
  ])('aborts the work at %s, and does not wait for it', async (_, end, reason) => {
    const [timers, controller] = [manualTimers(), new AbortController()]
    let seen: AbortSignal | undefined
    const bounds = { timeoutMs: 5, signal: controller.signal, timedOut: () => 'late' }
    const running = runWithTimeout(timers, bounds, (signal) => {
      seen = signal
      return never
    })
    end(timers, controller)
    await expect(running).rejects.toBe(reason)
    expect([seen!.reason, timers.pending.size]).toEqual([reason, 0])
  })

  it('does not abort work that has succeeded', async () => {
    const bounds = { timeoutMs: 5, timedOut: () => 'late' }
    expect((await runWithTimeout(manualTimers(), bounds, async (signal) => signal)).aborted).toBe(false)
  })
})

it('a wait ends even if its cleanup throws', async () => {
  let finish: (value: string) => void
  const wait = abortableWait(undefined, (resolve) => {
    finish = resolve
    return () => {
      throw new Error('teardown')
    }
  })
  expect(() => finish('done')).toThrow('teardown')
  expect(await wait).toBe('done')
})
