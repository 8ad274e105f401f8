import { Logger } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { configure } from './configure'
import { OrdersModule } from './orders.module'

async function main(): Promise<void> {
  const app = await NestFactory.create(OrdersModule)
  await configure(app)
  app.enableShutdownHooks()
  await app.listen(process.env.PORT ?? 3000, '127.0.0.1')
  Logger.log(`orders is ready at ${await app.getUrl()}`)
}

void main()
