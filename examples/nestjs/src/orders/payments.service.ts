import { Injectable } from '@nestjs/common'
import type { Topic } from 'fenbu/mq'
import { InjectOutbox, InjectService, InjectTopic, InjectWorkflows } from 'fenbu/nestjs'
import { type Client, defineError } from 'fenbu/rpc'
import type { Outbox } from 'fenbu/transaction'
import type { FlowOf, RunState, WorkflowOf, Workflows } from 'fenbu/workflow'
import { DataSource, type EntityManager } from 'typeorm'
import { ORDER_PAID, type OrderPaid, type Stock } from '../contract'
import { Order } from './order.entity'
import { Payment, type PaymentInput } from './payment.contract'

/** A declared error is an expected end of a run. Any other would appear in `workflows.problems`. */
const Unpaid = defineError('SHOP_UNPAID')

const PAYMENT_MS = 15 * 60_000
/** After its last attempt, an operation fails the run, which would release a paid order. These attempts last for days. */
const RETRY_FOR_DAYS = { retry: { attempts: 1_000 }, timeoutMs: 30_000 }

@Injectable()
export class PaymentsService {
  private readonly payment: WorkflowOf<typeof Payment, DataSource>

  constructor(
    private readonly source: DataSource,
    @InjectOutbox() private readonly outbox: Outbox<DataSource>,
    @InjectTopic(ORDER_PAID) private readonly paid: Topic<OrderPaid>,
    @InjectService('stock') private readonly stock: Client<Stock>,
    @InjectWorkflows() workflows: Workflows<DataSource>,
  ) {
    this.payment = workflows.define(Payment, (flow, order) => this.run(flow, order))
  }

  /** Begins to wait for the payment, if and only if the order's transaction commits. */
  start(order: Order, tx: EntityManager): Promise<void> {
    return this.payment.start(order.id, order, { tx })
  }

  /** Either the run gets the payment, or this fails with `WORKFLOW_TOO_LATE`. A repeat does nothing. */
  accept(orderId: string, paymentId: string): Promise<void> {
    return this.payment.signal(orderId, 'paid', paymentId)
  }

  /** Yields the state of the payment until its end, whichever instance executes the run. The rest of its status is not for customers. */
  async *watch(orderId: string, signal: AbortSignal): AsyncIterable<RunState> {
    for await (const { state } of this.payment.watch(orderId, { signal })) yield state
  }

  /** After a wait or a crash, any instance runs this function again, and skips the operations that have finished. */
  private async run(flow: FlowOf<typeof Payment, DataSource>, order: PaymentInput): Promise<void> {
    // The saga has taken the stock already, so this step only declares how to give it back.
    await flow.step('hold stock', () => {}, { compensate: () => this.release(order), guarded: false })

    const paymentId = await flow.waitFor('paid', { timeoutMs: PAYMENT_MS })
    if (paymentId === undefined) throw Unpaid('the order was not paid in time')

    await flow.transaction('confirm', (tx) => this.confirm(tx, order, paymentId), RETRY_FOR_DAYS)
  }

  private async confirm(tx: EntityManager, { id }: PaymentInput, paymentId: string): Promise<void> {
    await tx.update(Order, { id }, { status: 'paid', paymentId })
    await this.outbox.publish(tx, this.paid, { orderId: id })
  }

  /** A compensation is retried until it succeeds, so both changes are safe to repeat. */
  private async release({ id, item, quantity }: PaymentInput): Promise<void> {
    await this.stock.release(id, { item, quantity })
    await this.source.manager.update(Order, { id }, { status: 'released' })
  }
}
