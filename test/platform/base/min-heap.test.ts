import fc from 'fast-check'
import { expect, it } from 'vitest'
import { MinHeap } from '../../../src/platform/base/index.ts'

it('yields due subjects in order, each once at its latest deadline, and no cancelled ones', () => {
  const step = fc.tuple(fc.nat(12), fc.oneof(fc.nat(50), fc.constant(Number.POSITIVE_INFINITY)))
  const property = fc.property(fc.array(step, { maxLength: 60 }), fc.nat(50), (steps, nowMs) => {
    const deadlines = new MinHeap<number>()
    const expected = new Map<number, number>()
    for (const [subject, ms] of steps) {
      deadlines.set(subject, ms)
      expected.set(subject, ms)
    }
    const taken: number[] = []
    for (let one = deadlines.take(nowMs); one !== undefined; one = deadlines.take(nowMs)) taken.push(one)
    const times = taken.map((subject) => expected.get(subject)!)
    expect(times).toEqual([...times].sort((a, b) => a - b))
    const due = [...expected].filter(([, ms]) => ms <= nowMs).map(([subject]) => subject)
    expect(taken.sort()).toEqual(due.sort())
    const rest = [...expected.values()].filter((ms) => ms > nowMs)
    expect(deadlines.firstKey).toBe(Math.min(...rest))
  })
  fc.assert(property, { numRuns: 500 })
})
