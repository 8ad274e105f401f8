import { Logger } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { DeliveryModule } from './delivery.module'

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(DeliveryModule)
  app.enableShutdownHooks()
  Logger.log('delivery is ready')
}

void main()
