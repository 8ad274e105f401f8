import type { Line } from '../domain/services.ts'
import type { Mode } from './mode.ts'

/** Saga: the stock service deducts the stock at once, and compensates if the order is not written. */
export const saga: Mode = {
  async sell(stores, { created, overdue }, stock) {
    const transactions = await stores.connectForSteps([created, overdue])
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

  async supply(stores) {
    const transactions = await stores.connect(['stock'])
    const { handle } = stores.stock.database
    return {
      take: transactions.guarded(handle, (tx, line: Line) => stores.stock.take(tx, line)),
      putBack: transactions.guarded(handle, (tx, line: Line) => stores.stock.putBack(tx, line)),
    }
  },
}
