import { describe, expect, it } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { ConnectionLimit, RAISE_MS, STALL_MS } from '../../src/dal/runtime/connection-limit.ts'

function openLimit(size: number) {
  const time = new VirtualTime()
  const limit = new ConnectionLimit(time.timers, size)
  const admitted: string[] = []
  const ask = (...users) => {
    for (const user of users)
      if (limit.tryTake(user)) admitted.push(user)
      else limit.wait(user, () => admitted.push(user))
  }
  const pass = (ms: number) => {
    let hasPassed = false
    time.timers.after(ms + 1, () => (hasPassed = true))
    while (!hasPassed) time.runNext()
  }
  return { limit, admitted, ask, pass }
}

describe('the limit that statements share with a coordinator', () => {
  it('gives a free connection to the user that holds fewer', () => {
    const { limit, admitted, ask } = openLimit(2)
    ask('local', 'local', 'local', 'local', 'coordinator', 'coordinator')
    limit.release('local')
    limit.release('local')
    expect(admitted.slice(2)).toEqual(['coordinator', 'local'])
  })

  it('alternates on a single connection', () => {
    const { limit, admitted, ask } = openLimit(1)
    ask('local', 'local', 'coordinator', 'coordinator')
    for (let released = 0; released < 3; released++) limit.release(admitted[released])
    expect(admitted).toEqual(['local', 'coordinator', 'local', 'coordinator'])
  })

  it('never gives one user more than the size', () => {
    const { admitted, ask, pass } = openLimit(2)
    ask('local', 'local', 'local')
    pass(10 * STALL_MS)
    expect(admitted).toHaveLength(2)
  })

  it('rises by one at each stall, up to twice the size', () => {
    const { admitted, ask, pass } = openLimit(2)
    ask('coordinator', 'coordinator', 'local', 'local', 'local')
    pass(STALL_MS)
    expect(admitted).toHaveLength(3)
    pass(10 * STALL_MS)
    expect(admitted).toHaveLength(4)
  })

  it('stays raised for a while, and then returns to the size', () => {
    const { limit, ask, pass } = openLimit(1)
    ask('coordinator', 'local')
    pass(STALL_MS)
    limit.release('local')
    expect(limit.tryTake('local')).toBe(true)

    limit.release('local')
    pass(RAISE_MS)
    expect(limit.tryTake('local')).toBe(false)
  })

  it('does not rise for a slow database, except for a user without a connection', () => {
    const { limit, admitted, ask, pass } = openLimit(3)
    ask('local', 'local', 'local', 'coordinator', 'coordinator')
    limit.busy = 4
    pass(10 * STALL_MS)
    expect(admitted.slice(3)).toEqual(['coordinator'])
  })
})
