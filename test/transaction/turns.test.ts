import { expect, it } from 'vitest'
import { Turns } from '../../src/transaction/core/turns.ts'

it('more writers than fit on the stack get their turn in order, though each ends it at once', () => {
  const turns = new Turns({ after: () => ({ cancel() {} }) })
  const writers = Array.from({ length: 20_000 }, (_, number) => number)
  const served: number[] = []
  turns.take(1, () => {})
  for (const writer of writers)
    turns.take(1, () => {
      served.push(writer)
      turns.end()
    })
  expect(served).toEqual([])
  turns.end()
  expect(served).toEqual(writers)
})
