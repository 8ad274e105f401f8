import { ConflictException, Injectable, NotFoundException, UseGuards } from '@nestjs/common'
import { InjectInbox, Provide } from 'fenbu/nestjs'
import type { Inbox } from 'fenbu/transaction'
import { DataSource } from 'typeorm'
import type { OrderLine, Stock } from '../contract'
import { Item } from './item.entity'
import { TokenGuard } from './token.guard'

@Injectable()
@UseGuards(TokenGuard)
@Provide<Stock>('stock', { methods: ['take', 'putBack'] })
export class StockService implements Stock {
  constructor(
    private readonly source: DataSource,
    @InjectInbox() private readonly inbox: Inbox<DataSource>,
  ) {}

  take({ item, quantity }: OrderLine): Promise<void> {
    return this.change(item, -quantity)
  }

  putBack({ item, quantity }: OrderLine): Promise<void> {
    return this.change(item, quantity)
  }

  /** `inbox.guard` skips a `putBack` that is repeated, or whose `take` has failed or never arrived. */
  private change(name: string, by: number): Promise<void> {
    return this.source.transaction((tx) =>
      this.inbox.guard(tx, async () => {
        const item = await tx.findOne(Item, { where: { name }, lock: { mode: 'pessimistic_write' } })
        if (!item) throw new NotFoundException(`there is no item ${name}`)
        if (item.pieces + by < 0) throw new ConflictException(`only ${item.pieces} left`)
        await tx.update(Item, { name }, { pieces: item.pieces + by })
      }),
    )
  }
}
