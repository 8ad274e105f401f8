import {
  BadRequestException,
  Body,
  Controller,
  Get,
  Headers,
  NotFoundException,
  Param,
  ParseUUIDPipe,
  Post,
} from '@nestjs/common'
import { IsInt, isUUID, Matches, Min } from 'class-validator'
import { InjectService } from 'fenbu/nestjs'
import type { Client } from 'fenbu/rpc'
import { DataSource } from 'typeorm'
import type { Deliveries, OrderLine } from '../contract'
import { Customer } from './login.controller'
import { Order } from './order.entity'
import { OrdersService } from './orders.service'

class OrderRequest implements OrderLine {
  @Matches(/^[\w-]{1,64}$/) item!: string
  @IsInt() @Min(1) quantity!: number
}

@Controller('orders')
export class OrdersController {
  constructor(
    private readonly orders: OrdersService,
    private readonly source: DataSource,
    @InjectService('delivery') private readonly deliveries: Client<Deliveries>,
  ) {}

  /** A client that gets no answer, or a status from 500 on, sends the request again with the same key. */
  @Post()
  place(
    @Customer() customer: string,
    @Headers('idempotency-key') key: string,
    @Body() line: OrderRequest,
  ): Promise<Order> {
    if (!isUUID(key)) throw new BadRequestException('the header Idempotency-Key must be a UUID')
    return this.orders.place(customer, key, line)
  }

  @Get(':id')
  async show(
    @Customer() customer: string,
    @Param('id', ParseUUIDPipe) id: string,
  ): Promise<Order & { trackingNumber: string | null }> {
    const order = await this.source.manager.findOneBy(Order, { id, customer })
    if (!order) throw new NotFoundException(`you have no order ${id}`)
    return { ...order, trackingNumber: await this.deliveries.trackingNumberOf(id) }
  }
}
