import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { performance } from 'node:perf_hooks'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { withTimeout } from '../../../src/platform/base/index.ts'
import { nodeClock, nodeRandom, nodeTimers } from '../../../src/platform/host/index.ts'
import { block } from '../../block.ts'

/** Vitest fakes the global clock only. */
function fakeTime(): void {
  vi.useFakeTimers()
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now())
}

describe("the world's timers", () => {
  afterEach(() => void vi.restoreAllMocks())

  it('never fire before their time by the monotonic clock', async () => {
    for (let i = 0; i < 60; i++) {
      const delayMs = 0.5 + (i % 7) * 0.9
      const startedMs = nodeClock.monotonicMs()
      await new Promise<void>((resolve) => nodeTimers.after(delayMs, resolve))
      expect(nodeClock.monotonicMs() - startedMs).toBeGreaterThanOrEqual(delayMs)
    }
  })

  it('fire later, never at once', async () => {
    const action = vi.fn()
    nodeTimers.after(0, action)
    expect(action).not.toHaveBeenCalled()
    await vi.waitFor(() => expect(action).toHaveBeenCalledOnce())
  })

  it('fire after the input that arrived during a stall, so that an answer is not timed out', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const client = connect(server.address().port, '127.0.0.1')
    const [[peer]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
    onTestFinished(() => void [client.destroy(), peer.destroy(), server.close()])
    // From the check phase, the event loop comes to its timers before it reads the sockets.
    await new Promise(setImmediate)
    const answer = withTimeout(nodeTimers, 1, once(client, 'data').then(String), () => 'timed out')
    peer.write('answered')
    block(20)
    expect(await answer).toBe('answered')
  })

  it('go on after an uncaught exception that follows the cancellation of a due timer', () => {
    const program = `
      import { nodeTimers } from './dist/platform/host/index.js'
      let exceptions = 0
      process.on('uncaughtException', () => ++exceptions > 1 && process.exit(1))
      nodeTimers.after(1, () => process.nextTick(() => { second.cancel(); throw new Error('bug') }))
      const second = nodeTimers.after(1, () => console.log('second'))
      nodeTimers.after(1, () => console.log('third'))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)`
    const ended = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
      encoding: 'utf8',
    })
    expect(ended).toMatchObject({ status: 0, stdout: 'third\n' })
  })

  it('wait for delays that setTimeout cannot', () => {
    fakeTime()
    try {
      const action = vi.fn()
      nodeTimers.after(2 ** 32, action)
      vi.advanceTimersByTime(2 ** 32 - 1)
      expect(action).not.toHaveBeenCalled()
      // A fake immediate that a timer sets takes another millisecond.
      vi.advanceTimersByTime(2)
      expect(action).toHaveBeenCalledOnce()
    } finally {
      vi.useRealTimers()
    }
  })

  it('do not fire once cancelled, also twice, also after they were set again', () => {
    fakeTime()
    try {
      const action = vi.fn()
      const timer = nodeTimers.after(2 ** 32, action)
      vi.advanceTimersByTime(2 ** 31 + 5)
      timer.cancel()
      timer.cancel()
      vi.advanceTimersByTime(2 ** 33)
      expect(action).not.toHaveBeenCalled()
    } finally {
      vi.useRealTimers()
    }
  })
})

describe("the world's randomness", () => {
  it('is 32 bits, and differs', () => {
    const drawn = Array.from({ length: 100 }, () => nodeRandom.split('any').uint32())
    expect(drawn.every((value) => Number.isInteger(value) && value >= 0 && value < 2 ** 32)).toBe(true)
    expect(new Set(drawn).size).toBeGreaterThan(90)
  })
})
