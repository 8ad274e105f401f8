import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { FenbuModule } from 'fenbu/nestjs'
import { DataSource } from 'typeorm'
import { databases } from '../databases'
import { StockService } from './stock.service'

@Module({
  imports: [
    TypeOrmModule.forRoot(databases.stock),
    FenbuModule.forRoot({ name: 'stock' }),
    FenbuModule.forFeature({ inbox: { client: DataSource } }),
  ],
  providers: [StockService],
})
export class StockModule {}
