// The service, the workflows and the errors that the three processes share.
import { defineError, defineService } from 'fenbu/rpc'
import { defineWorkflow } from 'fenbu/workflow'
import { z } from 'zod'

export const SeatUnavailable = defineError('TICKETS_SEAT_UNAVAILABLE', { outcome: 'not-executed' })
export const NoOrder = defineError('TICKETS_NO_ORDER', { httpStatus: 404 })
export const Declined = defineError('TICKETS_DECLINED')

const Id = z.string().regex(/^[\w-]{1,64}$/)
const Order = z.object({ id: Id, seat: Id, cents: z.number(), state: z.enum(['held', 'paid', 'released']) })

export const Orders = defineService('orders', {
  version: '1.0.0',
  methods: {
    buy: {
      input: [z.object({ user: Id, key: Id, seat: Id, card: Id })],
      output: z.object({ id: Id }),
      errors: [SeatUnavailable],
    },
    get: { input: [z.object({ user: Id, id: Id })], output: Order, errors: [NoOrder] },
  },
})

export const Purchase = defineWorkflow('purchase', {
  input: z.object({ order: Id, user: Id, seat: Id, cents: z.number(), card: Id }),
  signals: { payment: z.enum(['captured', 'declined']) },
})

export const TicketMail = defineWorkflow('ticket mail', {
  input: z.object({ order: Id, user: Id, seat: Id }),
})
