import { expect, it } from 'vitest'
import { FifoMutex } from '../../src/transaction/core/fifo-mutex.ts'

it('more writers than fit on the stack get their turn in order, though each ends it at once', () => {
  const turns = new FifoMutex({ after: () => ({ cancel() {} }) })
  const writers = Array.from({ length: 20_000 }, (_, number) => number)
  const served: number[] = []
  turns.acquire(1, () => {})
  for (const writer of writers)
    turns.acquire(1, () => {
      served.push(writer)
      turns.release()
    })
  expect(served).toEqual([])
  turns.release()
  expect(served).toEqual(writers)
})
