import { ConflictException, Injectable, NotFoundException, UseGuards } from '@nestjs/common'
import { InjectInbox, Provide } from 'fenbu/nestjs'
import type { Inbox } from 'fenbu/transaction'
import { DataSource, type EntityManager } from 'typeorm'
import { bulkheadFor } from '../bulkhead'
import type { OrderLine, Stock } from '../contract'
import { databases } from '../databases'
import { Item } from './item.entity'
import { TokenGuard } from './token.guard'

@Injectable()
@UseGuards(TokenGuard)
@Provide<Stock>('stock', { methods: ['take', 'putBack', 'release'], bulkhead: bulkheadFor(databases.stock) })
export class StockService implements Stock {
  constructor(
    private readonly source: DataSource,
    @InjectInbox() private readonly inbox: Inbox<DataSource>,
  ) {}

  take({ item, quantity }: OrderLine): Promise<void> {
    return this.source.transaction((tx) => this.inbox.guard(tx, () => this.change(tx, item, -quantity)))
  }

  /** `inbox.guard` skips a `putBack` that is repeated, or whose `take` has failed or never arrived. */
  putBack({ item, quantity }: OrderLine): Promise<void> {
    return this.source.transaction((tx) => this.inbox.guard(tx, () => this.change(tx, item, quantity)))
  }

  /** Takes back the pieces of an unpaid order. Its saga has ended, so the order's id identifies a repeat. */
  async release(orderId: string, { item, quantity }: OrderLine): Promise<void> {
    const request = { consumer: 'release', messageId: `${orderId}/${item}` }
    await this.source.transaction((tx) => this.inbox.once(tx, request, () => this.change(tx, item, quantity)))
  }

  private async change(tx: EntityManager, name: string, by: number): Promise<void> {
    const item = await tx.findOne(Item, { where: { name }, lock: { mode: 'pessimistic_write' } })
    if (!item) throw new NotFoundException(`there is no item ${name}`)
    if (item.pieces + by < 0) throw new ConflictException(`only ${item.pieces} left`)
    await tx.update(Item, { name }, { pieces: item.pieces + by })
  }
}
