import { describe, expect, it, vi } from 'vitest'
import { type Deadline, TICK_MS } from '../../src/rpc/core/index.ts'
import { DeadlineTimer } from '../../src/rpc/deadline-timer.ts'
import { FakeWorld } from '../governance/fake-world.ts'

function setUp(pauses?) {
  const world = new FakeWorld()
  const lateMs: number[] = []
  const timer = new DeadlineTimer<Deadline>(world, ({ dueMs }) => lateMs.push(world.nowMs - dueMs), pauses)
  const add = (inMs: number) => {
    const entry = { dueMs: 0, slot: -1, previous: undefined, next: undefined }
    timer.add(entry, world.nowMs + inMs)
    return entry
  }
  const pass = (ms: number) => {
    for (let passed = 0; passed < ms; passed++) world.pass(1)
  }
  return { world, lateMs, timer, add, pass }
}

describe('the deadline timer', () => {
  it('wakes seldom while all deadlines are distant, and stops with the last one', () => {
    const { world, timer, add, pass } = setUp()
    const after = vi.spyOn(world.timers, 'after')
    const entry = add(1_500)
    pass(1_000)
    expect(after.mock.calls.length).toBeLessThan(20)
    timer.remove(entry)
    expect(world.pending).toBe(0)
  })

  it('fires a near deadline that is added meanwhile as punctually as a distant one', () => {
    for (let inMs = 0; inMs < 300; inMs += 7) {
      const { lateMs, add, pass } = setUp()
      add(2_500)
      pass(100)
      add(inMs)
      pass(2_500)
      expect(lateMs).toHaveLength(2)
      expect(Math.min(...lateMs)).toBeGreaterThanOrEqual(0)
      expect(Math.max(...lateMs)).toBeLessThan(2 * TICK_MS)
    }
  })

  it('watches for pauses once while it has entries', () => {
    const pauses = { watch: vi.fn(), unwatch: vi.fn() }
    const { timer, add, pass } = setUp(pauses)
    const entry = add(60_000)
    add(100)
    pass(1_000)
    expect(pauses.unwatch).not.toHaveBeenCalled()

    timer.remove(entry)
    pass(100)
    expect(pauses.watch).toHaveBeenCalledOnce()
    expect(pauses.unwatch).toHaveBeenCalledOnce()
  })

  it('lets responses be read first after a stall that ends just behind a deadline', () => {
    const { world, lateMs, add, pass } = setUp()
    add(200)
    pass(20)
    world.pass(181)
    expect(lateMs).toEqual([])
    pass(TICK_MS)
    expect(lateMs).toEqual([1 + TICK_MS])
  })
})
