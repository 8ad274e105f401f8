// `generated.deep.test.ts` adds this module to a project of `nest new`, and writes `guide/` from the guide's code blocks.
import { once } from 'node:events'
import { Controller, type ExecutionContext, Get, Injectable, Module, UseGuards } from '@nestjs/common'
import { ConfigModule } from '@nestjs/config'
import { APP_FILTER, ModuleRef } from '@nestjs/core'
import { RpcException } from '@nestjs/microservices'
import { TypeOrmModule } from '@nestjs/typeorm'
import type { Queue } from 'fenbu/mq'
import {
  Consume,
  FenbuHealthIndicator,
  FenbuModule,
  InjectQueue,
  InjectService,
  Provide,
  RemoteErrorFilter,
  Schedule,
} from 'fenbu/nestjs'
import type { Client } from 'fenbu/rpc'
import type { Flow, Tick } from 'fenbu/workflow'
import { DataSource, EntitySchema } from 'typeorm'
import { SharedModule } from './guide/InvoicesService.js'
import { RefundsModule, RefundsService } from './guide/RefundsService.js'
import { ReportsService } from './guide/ReportsService.js'

@Injectable()
class TokenGuard {
  canActivate(context: ExecutionContext) {
    return context.switchToHttp().getRequest().headers.authorization === 'Bearer from-dotenv'
  }
}

@Injectable()
@UseGuards(TokenGuard)
@Provide<StockService>('stock', { methods: ['take', 'list'] })
class StockService {
  async take() {
    throw new RpcException({ statusCode: 409, message: 'sold out' })
  }

  async *list() {
    yield* ['HHKB', 'mouse']
  }
}

@Injectable()
class Jobs {
  constructor(
    private readonly source: DataSource,
    private readonly reports: ReportsService,
  ) {}

  @Schedule('frequent report', '* * * * * *')
  report(flow: Flow<DataSource>, tick: Tick) {
    return this.reports.report(flow, tick)
  }

  /** Continues when the test writes to the standard input, and then needs the database. */
  @Consume('slow')
  async slow() {
    console.log('job started')
    await once(process.stdin, 'data')
    await this.source.query('select 1')
    console.log('job finished')
  }

  onModuleDestroy() {
    console.log('provider destroyed')
  }
}

@Controller()
class ShopController {
  constructor(
    @InjectService('stock') private readonly stock: Client<StockService>,
    @InjectQueue('invoices') private readonly invoices: Queue<number>,
    @InjectQueue('slow') private readonly slow: Queue<number>,
    private readonly source: DataSource,
    private readonly health: FenbuHealthIndicator,
    private readonly modules: ModuleRef,
  ) {}

  @Get('items')
  async items() {
    const items: string[] = []
    for await (const item of this.stock.list()) items.push(item)
    return items
  }

  @Get('take')
  take() {
    return this.stock.take()
  }

  @Get('stranger')
  stranger() {
    return this.stock.with({ metadata: { authorization: 'none' } }).take()
  }

  @Get('refund')
  refund() {
    return this.modules.get(RefundsService, { strict: false }).refund('7')
  }

  @Get('jobs')
  async jobs() {
    await Promise.all([this.invoices.send(7), this.slow.send(1)])
  }

  @Get('stored')
  async stored() {
    return {
      refund: await this.source.manager.exists('Refund'),
      report: await this.source.manager.exists('Report'),
    }
  }

  @Get('ready')
  ready() {
    return this.health.isReady().fenbu.status
  }
}

const key = { type: 'text', primary: true } as const
const tables = {
  Order: { id: key },
  Refund: { orderId: key },
  Report: {
    id: { type: 'int', primary: true, generated: true },
    at: { type: 'timestamptz' },
    orders: { type: 'int' },
  },
} as const

@Module({
  imports: [
    ConfigModule.forRoot(),
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL,
      entities: Object.entries(tables).map(([name, columns]) => new EntitySchema<object>({ name, columns })),
      dropSchema: true,
      synchronize: true,
    }),
    FenbuModule.forRoot({
      name: 'shop',
      url: 'embedded:',
      pipeline: true,
      workflows: { client: DataSource },
      consume: { timeoutMs: 60_000 },
    }),
    FenbuModule.forFeature({ queues: ['slow'] }),
    RefundsModule,
    SharedModule,
  ],
  controllers: [ShopController],
  providers: [StockService, Jobs, ReportsService, { provide: APP_FILTER, useClass: RemoteErrorFilter }],
})
export class ShopModule {}
