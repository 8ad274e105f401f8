import { describe, expect, it } from 'vitest'
import * as governance from '../../src/governance/index.ts'
import { isTokenCurrent } from '../../src/lock/core/index.ts'
import { isCovered } from '../../src/lock/index.ts'
import { resolveRegistryOptions } from '../../src/registry/options.ts'

describe('released names of locks, governance and the registry', () => {
  it('are aliases of the current names', () => {
    expect(isCovered).toBe(isTokenCurrent)
    expect(governance.patienceMs).toBe(governance.attemptTimeoutMs)
    expect(governance.PATIENCE_MS_MIN).toBe(governance.ATTEMPT_TIMEOUT_MS_MIN)
    expect(governance.LOOK_MS).toBe(governance.HEALTH_POLL_MS)
    const breaker = new governance.Breaker(governance.BREAKER_DEFAULTS)
    breaker.onEnd(0, breaker.acquire(0), 'failure', 1)
    expect(breaker.figures(0)).toMatchObject({ calls: 1, failures: 1 })
  })

  it.each([
    [{}, 500],
    [{ cachePatienceMs: 7 }, 7],
    [{ cacheTimeoutMs: 0 }, 0],
    [{ cachePatienceMs: 7, cacheTimeoutMs: 500 }, 7],
    [{ cachePatienceMs: 7, cacheTimeoutMs: 9 }, 9],
  ])('resolve %o to a cache timeout of %i ms', (options, expected) => {
    expect(resolveRegistryOptions(options).cacheTimeoutMs).toBe(expected)
  })
})
