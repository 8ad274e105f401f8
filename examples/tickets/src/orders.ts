// The order service: it holds a seat and starts its purchase.
import { randomUUID } from 'node:crypto'
import { and, eq } from 'drizzle-orm'
import { NoOrder, Orders, Purchase, SeatUnavailable } from './contracts.ts'
import { open } from './open.ts'
import { orders, seats } from './tables.ts'

const { app, db, workflows } = await open('orders')
const inbox = await app.inbox(db)
const purchase = workflows.handle(Purchase)

await app.provide(Orders, {
  // The key, the hold, the order and the run commit together. A repeat of the key gets the same order from any instance.
  buy: ({ user, key, seat, card }) =>
    db.transaction((tx) =>
      inbox.keyed(tx, { scope: user, key, request: ['buy', seat, card] }, async () => {
        const [found] = await tx.select().from(seats).where(eq(seats.id, seat)).for('update')
        if (found === undefined || found.order !== null) throw SeatUnavailable(`${seat} is not on sale`)

        const id = randomUUID()
        const { cents, holdSeconds } = found
        await tx.update(seats).set({ order: id }).where(eq(seats.id, seat))
        await tx.insert(orders).values({ id, user, seat, cents, state: 'held' })

        const deadline = new Date(Date.now() + holdSeconds * 1_000)
        await purchase.start(id, { order: id, user, seat, cents, card }, { tx, deadline })
        return { id }
      }),
    ),

  async get({ user, id }) {
    const order = await db
      .select()
      .from(orders)
      .where(and(eq(orders.id, id), eq(orders.user, user)))
    if (order.length === 0) throw NoOrder(`you have no order ${id}`)
    return order[0]
  },
})

app.closeOnSignal()
console.log('orders is ready')
