import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { gate } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

/** Allows for the resolution of the deadline timer. */
const TICKS_MS = 50

/** A subscription that sends nothing, and fails at once or when the test says so. */
function feed(breaker: object) {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warnings.mockRestore())
  const crash = gate()
  const pair = new VirtualPair({
    async *watch(fails: boolean) {
      if (!fails) await crash.opened
      yield* []
      throw new Error('broken')
    },
  })
  const service = pair.client.service<{ watch(fails: boolean): AsyncIterable<never> }>('s', { breaker })
  return {
    pair,
    crash: crash.open,
    breaker: () => pair.client.governance[0]!.instances[0]!.breaker!,
    async subscribe(times: number, fails: boolean) {
      for (let i = 0; i < times; i++)
        service
          .watch(fails)
          [Symbol.asyncIterator]()
          .next()
          .catch(() => {})
      await pair.pass(10)
    },
  }
}

describe('the breaker of a subscription', () => {
  it.each([10_000, 200])('closes while its probes stay open (probeTimeoutMs %i)', async (probeTimeoutMs) => {
    const { pair, subscribe, breaker } = feed({ openMs: 100, probeTimeoutMs })
    await subscribe(20, true)
    await pair.pass(100)
    await subscribe(5, false)
    expect(breaker().state).toBe('half-open')
    await pair.pass(Math.min(1_000, probeTimeoutMs / 2) + TICKS_MS)
    expect(breaker().state).toBe('closed')
  })

  it('opens again when its probes fail after opening their streams', async () => {
    const { pair, subscribe, breaker } = feed({ openMs: 100 })
    await subscribe(20, true)
    await pair.pass(100)
    await subscribe(5, true)
    expect(breaker()).toMatchObject({ state: 'open', openings: 2 })
  })

  it('counts open streams as successes, and their later failures too', async () => {
    const { pair, subscribe, breaker, crash } = feed({})
    await subscribe(30, false)
    await pair.pass(1_000 + TICKS_MS)
    await subscribe(20, true)
    expect(breaker()).toMatchObject({ state: 'closed', calls: 50, failures: 20 })
    crash()
    await pair.pass(10)
    expect(breaker().state).toBe('open')
  })
})
