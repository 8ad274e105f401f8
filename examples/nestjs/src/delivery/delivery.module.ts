import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { FenbuModule } from 'fenbu/nestjs'
import { DataSource } from 'typeorm'
import { databases } from '../databases'
import { Courier } from './courier'
import { DeliveryService } from './delivery.service'

@Module({
  imports: [
    TypeOrmModule.forRoot(databases.delivery),
    FenbuModule.forRoot({ name: 'delivery' }),
    FenbuModule.forFeature({ queues: ['bookings'], inbox: { client: DataSource } }),
  ],
  providers: [Courier, DeliveryService],
})
export class DeliveryModule {}
