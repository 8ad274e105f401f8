import { Module } from '@nestjs/common'
import { TerminusModule } from '@nestjs/terminus'
import { TypeOrmModule } from '@nestjs/typeorm'
import { FenbuModule } from 'fenbu/nestjs'
import { DataSource } from 'typeorm'
import { CALL_TIMEOUT_MS, ORDER_PAID } from '../contract'
import { databases } from '../databases'
import { HealthController } from './health.controller'
import { KeepAliveDrain } from './keep-alive-drain'
import { LoginController } from './login.controller'
import { OrdersController } from './orders.controller'
import { OrdersService } from './orders.service'
import { PaymentsService } from './payments.service'
import { ReportsService } from './reports.service'

@Module({
  imports: [
    TerminusModule,
    TypeOrmModule.forRoot(databases.orders),
    FenbuModule.forRootAsync({
      inject: [DataSource],
      useFactory: (orders: DataSource) => ({
        name: 'orders',
        transactions: {
          log: process.env.DECISION_LOG_URL!,
          databases: { orders },
          keys: { database: orders },
        },
        workflows: { client: orders },
      }),
    }),
    FenbuModule.forFeature({
      services: [
        // The token is the service's and not the customer's, because another process may have to compensate a step.
        {
          service: 'stock',
          timeoutMs: CALL_TIMEOUT_MS,
          // A factory runs at start-up, so it also sees variables that are loaded after this file.
          useFactory: () => ({ metadata: { authorization: `Bearer ${process.env.STOCK_TOKEN}` } }),
        },
        { service: 'delivery', timeoutMs: CALL_TIMEOUT_MS },
      ],
      topics: [ORDER_PAID],
      outbox: { client: DataSource },
    }),
  ],
  controllers: [HealthController, LoginController, OrdersController],
  providers: [KeepAliveDrain, OrdersService, PaymentsService, ReportsService],
})
export class OrdersModule {}
