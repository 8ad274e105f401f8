import { Injectable } from '@nestjs/common'
import type { MessageContext, Queue } from 'fenbu/mq'
import { Consume, InjectInbox, InjectQueue, Provide, Subscribe } from 'fenbu/nestjs'
import type { Inbox } from 'fenbu/transaction'
import { DataSource } from 'typeorm'
import { bulkheadFor } from '../bulkhead'
import { type Deliveries, ORDER_PAID, type OrderPaid } from '../contract'
import { databases } from '../databases'
import { Courier } from './courier'
import { Delivery } from './delivery.entity'

@Injectable()
@Provide<Deliveries>('delivery', { methods: ['trackingNumberOf'], bulkhead: bulkheadFor(databases.delivery) })
export class DeliveryService implements Deliveries {
  constructor(
    private readonly source: DataSource,
    private readonly courier: Courier,
    @InjectInbox() private readonly inbox: Inbox<DataSource>,
    @InjectQueue('bookings') private readonly bookings: Queue<OrderPaid>,
  ) {}

  /** A message may arrive twice. Its id is stored in the same transaction, so the row is inserted once. */
  @Subscribe(ORDER_PAID, 'delivery')
  async onOrderPaid({ orderId }: OrderPaid, { messageId }: MessageContext): Promise<void> {
    await this.source.transaction((tx) =>
      this.inbox.once(tx, { consumer: 'delivery', messageId }, () => tx.insert(Delivery, { orderId })),
    )
    // Also for a duplicate, because the first run may have ended before this line.
    await this.bookings.send({ orderId })
  }

  /** A job that throws is retried after 1 s, 10 s and 60 s. Running this one twice does no harm. */
  @Consume('bookings')
  async book({ orderId }: OrderPaid, { attempt }: MessageContext): Promise<void> {
    const trackingNumber = await this.courier.book(orderId, attempt)
    await this.source.manager.update(Delivery, { orderId }, { trackingNumber })
  }

  async trackingNumberOf(orderId: string): Promise<string | null> {
    const delivery = await this.source.manager.findOneBy(Delivery, { orderId })
    return delivery?.trackingNumber ?? null
  }
}
