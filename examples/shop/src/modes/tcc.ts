import type { Line } from '../domain/services.ts'
import type { Mode } from './mode.ts'

/**
 * TCC: the stock service reserves the stock (try), sells it if the order commits (confirm), and otherwise releases it
 * (cancel).
 */
export const tcc: Mode = {
  async sell(stores, { created, overdue }, stock) {
    const transactions = await stores.connectForSteps([created, overdue])
    const reserve = transactions.step('reserve', {
      action: (line: Line, call) => stock.with({ ...call, idempotencyKey: line.id }).reserve(line),
      confirm: (line, call) => stock.with({ ...call, idempotencyKey: line.id }).confirm(line),
      cancel: (line, call) => stock.with({ ...call, idempotencyKey: line.id }).release(line),
    })
    return {
      transactions,
      async take(tx, order) {
        await tx.call(reserve, order)
        return 'confirmed'
      },
    }
  },

  async supply(stores) {
    const transactions = await stores.connect(['stock'])
    const { handle } = stores.stock.database
    return {
      reserve: transactions.guarded(handle, (tx, line: Line) => stores.stock.reserve(tx, line)),
      confirm: transactions.guarded(handle, (tx, line: Line) => stores.stock.confirm(tx, line)),
      release: transactions.guarded(handle, (tx, line: Line) => stores.stock.release(tx, line)),
    }
  },
}
