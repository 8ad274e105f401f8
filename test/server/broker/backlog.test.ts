import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Sharing } from '../../../src/server/broker/core/backlog/sharing.ts'
import { Backlog, PageMemory } from '../../../src/server/broker/core/index.ts'
import { setMessageHead, uint32 } from '../../../src/server/broker/core/message.ts'
import { effort } from '../../effort.ts'
import { MemoryPages } from './memory-pages.ts'

/** Returns a record whose body is its number. */
function record(number: number, bytes: number): Uint8Array {
  const record = new Uint8Array(Math.max(16, bytes))
  setMessageHead(record, 0, record.length, 0, 0, 0)
  new DataView(record.buffer).setUint32(12, number)
  return record
}

function open(budgetBytes: number): { backlog: Backlog; pages: MemoryPages; memory: PageMemory } {
  const pages = new MemoryPages()
  const memory = new PageMemory(pages, budgetBytes, () => {})
  const backlog = new Backlog(memory, { id: 1, durable: false, heldBytes: 0 }, false, () => {})
  return { backlog, pages, memory }
}

function append(backlog: Backlog, number: number, bytes = 40, sharing?: Sharing): void {
  const message = record(number, bytes)
  backlog.append(message, 0, message.length, 0, sharing)
}

/** Takes a message and returns its number, or undefined if none is ready. */
function take(backlog: Backlog, pages: MemoryPages, memory: PageMemory): number | undefined {
  while (!backlog.peek()) {
    if (backlog.ready === 0) return undefined
    memory.trim()
    if (pages.isIdle) throw new Error('a message is ready, but no read is in flight')
    pages.run()
  }
  backlog.take()
  return uint32(backlog.bytes, backlog.start + 12)
}

describe('a backlog', () => {
  it('yields messages in order, and requeued ones at their original position', () => {
    const { backlog, pages, memory } = open(1_000_000)
    for (let n = 1; n <= 5; n++) append(backlog, n)
    expect([
      take(backlog, pages, memory),
      take(backlog, pages, memory),
      take(backlog, pages, memory),
    ]).toEqual([1, 2, 3])
    backlog.requeue(1)
    backlog.requeue(3)
    expect(take(backlog, pages, memory)).toBe(1)
    expect(backlog.isRedelivered).toBe(true)
    expect([take(backlog, pages, memory), take(backlog, pages, memory)]).toEqual([3, 4])
    expect(backlog.isRedelivered).toBe(false)
  })

  it('goes on with the right numbers after a snapshot without its last page', () => {
    const { backlog: before } = open(1_000_000)
    append(before, 1)
    append(before, 2, 200_000)
    before.settle(2)
    const { backlog, pages, memory } = open(1_000_000)
    backlog.restore(before.image())
    append(backlog, 3)
    for (const n of [1, 3]) expect([take(backlog, pages, memory), backlog.sequence]).toEqual([n, n])
  })

  it('keeps a million messages on disk, and a bounded part of them in memory', () => {
    const { backlog, pages, memory } = open(4 << 20)
    const count = effort < 1 ? 100_000 : 1_000_000
    for (let n = 1; n <= count; n++) {
      append(backlog, n, 60)
      if (n % 1000 === 0) pages.run()
    }
    expect(memory.heldBytes).toBeLessThan(4 << 20)
    for (let n = 1; n <= count; n++) {
      if (take(backlog, pages, memory) !== n) throw new Error(`message ${n} is not next`)
      backlog.settle(n)
    }
    expect([backlog.ready, backlog.unsettled, pages.files.size]).toEqual([0, 0, 0])
  })

  it('behaves like a sorted list under append, take, requeue, settle, eviction and restore', () => {
    const step = fc.oneof(
      { weight: 5, arbitrary: fc.record({ type: fc.constant('append'), value: fc.nat(40_000) }) },
      { weight: 4, arbitrary: fc.record({ type: fc.constant('take'), value: fc.constant(0) }) },
      {
        weight: 4,
        arbitrary: fc.record({ type: fc.constantFrom('settle', 'return'), value: fc.nat(1000) }),
      },
      { weight: 2, arbitrary: fc.record({ type: fc.constant('trim'), value: fc.constant(0) }) },
      {
        weight: 1,
        arbitrary: fc.record({
          type: fc.constantFrom('run', 'takeAll', 'restore', 'foreign'),
          value: fc.nat(1000),
        }),
      },
    )
    const property = fc.property(
      fc.array(step, { maxLength: 120, size: 'max' }),
      fc.nat(300_000),
      (steps, budgetBytes) => {
        let { backlog, pages, memory } = open(budgetBytes)
        let ready: number[] = []
        let taken: number[] = []
        let next = 1
        let mostTaken = 0
        for (const { type, value } of steps) {
          if (type === 'append') {
            append(backlog, next, value, value % 5 === 0 ? {} : undefined)
            ready.push(next++)
          } else if (type === 'take') {
            const expected = ready.shift()
            expect(take(backlog, pages, memory)).toBe(expected)
            if (expected !== undefined) taken.push(expected)
            mostTaken = Math.max(mostTaken, expected ?? 0)
          } else if (type === 'takeAll') {
            const numbers: number[] = []
            backlog.takeAll((first, count) => {
              for (let n = 0; n < count; n++) numbers.push(first + n)
            })
            expect(numbers.sort((a, b) => a - b)).toEqual(ready)
            taken.push(...ready)
            mostTaken = next - 1
            ready = []
          } else if (type === 'foreign') {
            // Settled by a log entry without having been taken here.
            const fresh = ready.filter((number) => number > mostTaken)
            const number = fresh[value % fresh.length]
            if (number === undefined) continue
            backlog.settle(number)
            ready = ready.filter((other) => other !== number)
          } else if (type === 'restore') {
            const image = backlog.image()
            const copy = new Backlog(memory, { id: 2, durable: false, heldBytes: 0 }, false, () => {})
            copy.restore({
              ...image,
              pages: image.pages.map((page) => ({
                ...page,
                content: page.content instanceof Uint8Array ? page.content.slice() : page.content,
              })),
            })
            backlog = copy
            ready = [...ready, ...taken].sort((a, b) => a - b)
            taken = []
            mostTaken = 0
          } else if (type === 'run') pages.run()
          else if (type === 'trim') memory.trim()
          else if (taken.length > 0) {
            const [number] = taken.splice(value % taken.length, 1)
            if (type === 'settle') backlog.settle(number!)
            else if (type === 'return') {
              backlog.requeue(number!)
              ready = [...ready, number!].sort((a, b) => a - b)
            }
          }
          expect([backlog.ready, backlog.unsettled]).toEqual([ready.length, ready.length + taken.length])
        }
        for (const number of ready) expect(take(backlog, pages, memory)).toBe(number)
        expect(take(backlog, pages, memory)).toBeUndefined()
      },
    )
    fc.assert(property, { numRuns: Math.ceil(400 * effort) })
  })
})
