import {
  BadRequestException,
  Body,
  Controller,
  Get,
  Headers,
  HttpCode,
  Logger,
  NotFoundException,
  Param,
  ParseUUIDPipe,
  Post,
  Res,
} from '@nestjs/common'
import { IsInt, isUUID, Matches, Min } from 'class-validator'
import type { Response } from 'express'
import { isFenbuError } from 'fenbu'
import { InjectService } from 'fenbu/nestjs'
import type { Client } from 'fenbu/rpc'
import { DataSource } from 'typeorm'
import type { Deliveries, OrderLine } from '../contract'
import { Customer } from './login.controller'
import { Order } from './order.entity'
import { OrdersService } from './orders.service'
import { PaymentsService } from './payments.service'

class OrderRequest implements OrderLine {
  @Matches(/^[\w-]{1,64}$/) item!: string
  @IsInt() @Min(1) quantity!: number
}

class PaymentRequest {
  @Matches(/^[\w-]{1,64}$/) paymentId!: string
}

@Controller('orders')
export class OrdersController {
  constructor(
    private readonly orders: OrdersService,
    private readonly payments: PaymentsService,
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

  /** A real application verifies the payment with its provider first, and refunds one that is refused here. */
  @Post(':id/payment')
  @HttpCode(202)
  async pay(
    @Customer() customer: string,
    @Param('id', ParseUUIDPipe) id: string,
    @Body() { paymentId }: PaymentRequest,
  ): Promise<void> {
    const order = await this.find(customer, id)
    await this.payments.accept(order.id, paymentId)
  }

  /** For a browser's `EventSource`, which reconnects by itself after a deploy. It is closed by the page after the last state. */
  @Get(':id/payment')
  async watch(
    @Customer() customer: string,
    @Param('id', ParseUUIDPipe) id: string,
    @Res() response: Response,
  ): Promise<void> {
    const left = new AbortController()
    response.once('close', () => left.abort())

    try {
      const order = await this.find(customer, id)
      for await (const state of this.payments.watch(order.id, left.signal)) {
        if (!response.headersSent) response.type('text/event-stream')
        response.write(`data: ${state}\n\n`)
      }
    } catch (error) {
      // Any status other than 200 closes an `EventSource` for good. After an empty stream it reconnects.
      const isMissing = error instanceof NotFoundException || isFenbuError(error, 'WORKFLOW_NOT_FOUND')
      if (isMissing && !response.headersSent) throw error
      if (!left.signal.aborted && !isFenbuError(error, 'WORKFLOW_CLOSED')) Logger.error(error)
      if (!response.headersSent) response.type('text/event-stream')
    }
    response.end()
  }

  @Get(':id')
  async show(
    @Customer() customer: string,
    @Param('id', ParseUUIDPipe) id: string,
  ): Promise<Order & { trackingNumber: string | null }> {
    const order = await this.find(customer, id)
    return { ...order, trackingNumber: await this.deliveries.trackingNumberOf(id) }
  }

  private async find(customer: string, id: string): Promise<Order> {
    const order = await this.source.manager.findOneBy(Order, { id, customer })
    if (!order) throw new NotFoundException(`you have no order ${id}`)
    return order
  }
}
