// The worker: it executes the purchases, the mail jobs and the scheduled report.
import { eq } from 'drizzle-orm'
import { Declined, Purchase, TicketMail } from './contracts.ts'
import { open } from './open.ts'
import { post } from './provider.ts'
import { setting } from './setting.ts'
import { orders, reports, seats } from './tables.ts'

const { app, workflows } = await open('worker')

const ticketMail = workflows.define(TicketMail, (flow, ticket) =>
  flow.step('send', (call) => post('/mails', ticket, call)),
)

workflows.define(
  Purchase,
  async (flow, { order, user, seat, cents, card }) => {
    // A charge may succeed although its answer is lost, so the refund names the order.
    await flow.step('charge', (call) => post('/charges', { order, cents, card }, call), {
      compensate: (_, call) => post('/refunds', { order }, call),
    })
    if ((await flow.waitFor('payment')) === 'declined') throw Declined(`the card of ${order} was declined`)

    await flow.clearDeadline()
    await flow.transaction('confirm', async (tx) => {
      await tx.update(orders).set({ state: 'paid' }).where(eq(orders.id, order))
      await ticketMail.start(order, { order, user, seat }, { tx })
    })
  },
  {
    // Undoes the transaction of `buy` after a declined card, or at the deadline.
    async onAbort({ order, seat }, tx) {
      await tx.update(seats).set({ order: null }).where(eq(seats.id, seat))
      await tx.update(orders).set({ state: 'released' }).where(eq(orders.id, order))
    },
  },
)

workflows.schedule('sales report', setting('REPORT_CRON', '* * * * *'), (flow, { at }) =>
  flow.transaction('count', async (tx) => {
    await tx.insert(reports).values({ at, sold: await tx.$count(orders, eq(orders.state, 'paid')) })
  }),
)

app.closeOnSignal()
console.log('worker is ready')
