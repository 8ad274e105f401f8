import type { Mode } from './mode.ts'

/** XA: the order provider writes to both databases, with two-phase commit. */
export const xa: Mode = {
  async sell(books, { created }) {
    return {
      transactions: await books.connect(['orders', 'stock'], [created]),
      async take(tx, order) {
        await books.stock.take(tx, order)
        return 'confirmed'
      },
    }
  },

  supply: async () => ({}),
}
