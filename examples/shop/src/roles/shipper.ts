import type { Order } from '../services.ts'
import { CONSUMING } from '../topics.ts'
import type { Work, Workplace } from './workplace.ts'

/** Writes exactly one delivery for each order, however often its event is delivered. */
export async function ship(workplace: Workplace): Promise<Work> {
  const { created, settled, shipped } = workplace.topics
  const books = await workplace.books()
  const transactions = await books.connect(['orders'])
  const deliver = transactions.idempotent('deliver', books.orders.store.handle, ({ id }: Order, tx) =>
    books.orders.deliver(tx, id),
  )
  const { queue } = await created.subscribe(
    'shipper',
    async (order, context) => {
      await deliver(order, context)
      const { id, item, quantity, acceptedAtMs } = order
      // Also for a duplicate: the first handler may have died before publishing.
      if (acceptedAtMs !== undefined) await shipped.publish({ id, item, quantity, stage: 'shipped' })
    },
    CONSUMING,
  )
  await settled.subscribe(
    'shipper',
    async ({ id, item, quantity, boughtDirectly }) => {
      if (!boughtDirectly) return
      if (!(await books.orders.done(id)).has('shipped')) throw new Error(`order ${id} is not delivered yet`)
      await shipped.publish({ id, item, quantity, stage: 'shipped' })
    },
    CONSUMING,
  )
  return { url: queue }
}
