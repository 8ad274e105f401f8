import type { Line } from '../services.ts'
import type { Mode } from './mode.ts'

/** Saga: the stock service deducts the stock at once, and compensates if the order is not written. */
export const saga: Mode = {
  async sell(books, { created }, stock) {
    const transactions = await books.connect(['orders', 'stock'], [created])
    const take = transactions.step('take', {
      action: (line: Line, call) => stock.with({ ...call, idempotencyKey: line.id }).take(line),
      cancel: (line, call) => stock.with({ ...call, idempotencyKey: line.id }).putBack(line),
    })
    return {
      transactions,
      async take(tx, order) {
        await tx.call(take, order)
        return 'confirmed'
      },
    }
  },

  async supply(books) {
    const transactions = await books.connect(['stock'])
    const { handle } = books.stock.store
    return {
      take: transactions.guarded(handle, (tx, line: Line) => books.stock.take(tx, line)),
      putBack: transactions.guarded(handle, (tx, line: Line) => books.stock.putBack(tx, line)),
    }
  },
}
