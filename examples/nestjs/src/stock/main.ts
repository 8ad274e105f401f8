import { Logger } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { StockModule } from './stock.module'

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(StockModule)
  app.enableShutdownHooks()
  Logger.log('stock is ready')
}

void main()
