import { randomUUID } from 'node:crypto'
import { ConflictException, Injectable } from '@nestjs/common'
import type { App } from 'fenbu'
import { InjectFenbu, InjectService } from 'fenbu/nestjs'
import type { Client } from 'fenbu/rpc'
import type { Step } from 'fenbu/transaction'
import { DataSource } from 'typeorm'
import type { OrderLine, Stock } from '../contract'
import { Order } from './order.entity'
import { PaymentsService } from './payments.service'

/** Released orders count too, so that a customer cannot block the stock by ordering again and again. */
const PIECES_PER_CUSTOMER = 10

@Injectable()
export class OrdersService {
  private readonly takeStock: Step<OrderLine, void>

  constructor(
    private readonly source: DataSource,
    private readonly payments: PaymentsService,
    @InjectFenbu() private readonly fenbu: App,
    @InjectService('stock') stock: Client<Stock>,
  ) {
    // Every process defines the step at its start, so that it can finish the sagas of one that has died.
    this.takeStock = fenbu.transactions.step('take stock', {
      action: (line: OrderLine, call) => stock.with(call).take(line),
      cancel: (line, call) => stock.with(call).putBack(line),
    })
  }

  /** Orders of one customer run one at a time, so that two of them cannot pass the limit together. */
  async place(customer: string, key: string, line: OrderLine): Promise<Order> {
    // The holder's transaction may take 30 s, so the next order waits as long.
    const lease = await this.fenbu.lock(`customer/${customer}`, { timeoutMs: 30_000 })
    try {
      return await this.runSaga(customer, key, line)
    } finally {
      await lease.close()
    }
  }

  /** The stock is taken, the order stored and its workflow started, or none of these. A repeat returns the first order. */
  private runSaga(customer: string, key: string, { item, quantity }: OrderLine): Promise<Order> {
    return this.fenbu.transaction({ key: `${customer}/${key}`, request: { item, quantity } }, async (tx) => {
      const orders = await tx.use(this.source)
      const bought = (await orders.sum(Order, 'quantity', { customer, item })) ?? 0
      if (bought + quantity > PIECES_PER_CUSTOMER)
        throw new ConflictException(`a customer may buy ${PIECES_PER_CUSTOMER} pieces of an item`)

      await tx.call(this.takeStock, { item, quantity })
      const order: Order = { id: randomUUID(), customer, item, quantity, status: 'unpaid', paymentId: null }
      await orders.insert(Order, order)
      await this.payments.start(order, orders)
      return order
    })
  }
}
