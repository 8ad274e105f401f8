import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { FenbuModule } from 'fenbu/nestjs'
import { DataSource } from 'typeorm'
import { databases } from '../databases'
import { StockService } from './stock.service'

@Module({
  imports: [
    TypeOrmModule.forRoot(databases.stock),
    // With `pipeline`, Nest's guards run for the calls of other services too.
    FenbuModule.forRoot({ name: 'stock', pipeline: true }),
    FenbuModule.forFeature({ inbox: { client: DataSource } }),
  ],
  providers: [StockService],
})
export class StockModule {}
