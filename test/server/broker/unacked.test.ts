import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Unacked } from '../../../src/server/broker/core/channel/unacked.ts'
import type { Queue } from '../../../src/server/broker/core/queue/queue.ts'

const QUEUE = {} as Queue

type Step = readonly ['add' | 'skip' | 'settle' | 'settleUpTo', number]

it('settles what a list of tags would, in its order, whatever was settled or skipped between', () => {
  const step: fc.Arbitrary<Step> = fc.tuple(
    fc.constantFrom('add', 'add', 'skip', 'settle', 'settleUpTo'),
    fc.nat(200),
  )
  const property = fc.property(fc.array(step, { minLength: 100, maxLength: 500 }), (steps) => {
    let slots = 0
    const unacked = new Unacked((by) => {
      slots += by
    })
    let expected: number[] = []
    for (const [what, tag] of steps) {
      const settled: number[] = []
      const note = (_queue: Queue, _level: number, sequence: number): void => void settled.push(sequence)
      // The sequence number equals the tag, which identifies the settled delivery.
      if (what === 'add') expected.push(unacked.add(QUEUE, 0, unacked.nextTag, undefined))
      else if (what === 'skip') unacked.skip()
      else {
        const isOld = (one: number): boolean => tag === 0 || one <= tag
        const due = expected.filter((one) => (what === 'settle' ? one === tag : isOld(one)))
        const isKnown = due.length > 0 && tag < unacked.nextTag
        const isNothingToDo = what === 'settleUpTo' && tag === 0
        expect([unacked[what](tag, note), settled]).toEqual([isKnown || isNothingToDo, isKnown ? due : []])
        expected = expected.filter((one) => !settled.includes(one))
      }
      const isRight = unacked.size === expected.length && slots <= Math.max(16, 4 * expected.length)
      expect(isRight, `${unacked.size} of ${expected.length} in ${slots} slots`).toBe(true)
    }
    expect(unacked.oldestTag).toBe(expected[0] ?? unacked.nextTag)
  })
  fc.assert(property, { numRuns: 30 })
})
