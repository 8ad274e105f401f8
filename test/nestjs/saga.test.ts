import 'reflect-metadata'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import {
  ConflictException,
  type INestApplicationContext,
  Inject,
  Module,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common'
import { NestFactory, REQUEST } from '@nestjs/core'
import { catchError, of } from 'rxjs'
import { expect, it, onTestFinished } from 'vitest'
import {
  FenbuModule,
  InjectService,
  InjectStep,
  InjectTransactions,
  Provide,
} from '../../src/nestjs/index.ts'
import { openSqlite } from '../../src/transaction/index.ts'

async function start(features, providers) {
  const folder = mkdtempSync(`${tmpdir()}/fenbu-nest-saga-`)
  const shelf = await openSqlite(`sqlite:${folder}/shelf.db`)
  let nest: INestApplicationContext | undefined
  onTestFinished(async () => {
    await nest?.close()
    await shelf.close()
    rmSync(folder, { recursive: true })
  })
  await shelf.query('create table moves (pieces int)')
  const transactions = { log: `sqlite:${folder}/log.db`, databases: { shelf } }
  class Root {}
  Module({
    imports: [
      FenbuModule.forRoot({ url: 'embedded:', pipeline: true, transactions, consume: { timeoutMs: 60_000 } }),
      FenbuModule.forFeature(features),
    ],
    providers: [...providers, { provide: 'shelf', useValue: shelf }],
  })(Root)
  nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  return { nest, shelf }
}

it('an injected step is compensated through the pipeline, behind the barrier', async () => {
  class Stock {
    constructor(transactions, shelf) {
      this.move = transactions.guarded(shelf, async (tx, pieces) => {
        if (pieces < -5) throw new ConflictException('too many')
        await (await tx.use(shelf)).query('insert into moves values ($1)', [pieces])
      })
    }
    take(pieces) {
      return this.move(-pieces)
    }
    putBack(pieces) {
      return this.move(pieces)
    }
  }
  InjectTransactions()(Stock, undefined, 0)
  Inject('shelf')(Stock, undefined, 1)
  UseGuards({ canActivate: (context) => context.switchToHttp().getRequest().headers.token === 'orders' })(
    Stock,
  )
  UseInterceptors({ intercept: (_context, next) => next.handle().pipe(catchError(() => of('hidden'))) })(
    Stock,
  )
  Provide('stock', { methods: ['take', 'putBack'] })(Stock)

  class TakeStock {
    constructor(stock) {
      this.stock = stock
    }
    action(pieces, call) {
      return this.stock.with(call).take(pieces)
    }
    cancel(pieces, call) {
      return this.stock.with(call).putBack(pieces)
    }
  }
  InjectService('stock')(TakeStock, undefined, 0)
  class Orders {
    constructor(transactions, step) {
      this.place = (pieces) =>
        transactions.run(async (tx) => {
          await tx.call(step, pieces)
          if (pieces === 2) throw new Error('no money')
        })
    }
  }
  InjectTransactions()(Orders, undefined, 0)
  InjectStep('take stock')(Orders, undefined, 1)

  const services = [{ service: 'stock', metadata: { token: 'orders' } }]
  const { nest, shelf } = await start({ services, steps: [{ name: 'take stock', useClass: TakeStock }] }, [
    Stock,
    Orders,
  ])
  const { place } = nest.get(Orders)
  await place(1)
  await expect(place(2)).rejects.toThrow('no money')
  // The barrier skips the compensation of this action, which has failed.
  await expect(place(9)).rejects.toThrow('too many')
  const { rows } = await shelf.query('select pieces from moves order by rowid')
  expect(rows.map(({ pieces }) => pieces)).toEqual([-1, -2, 2])
})

it('refuses a step that depends on the request, because recovery has none', async () => {
  class Scoped {}
  Inject(REQUEST)(Scoped, undefined, 0)
  await expect(start({ steps: [{ name: 'pay', useClass: Scoped }] }, [])).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('fenbu:step:pay depends on a request-scoped provider'),
  })
  expect(() => FenbuModule.forFeature({ steps: [Scoped] })).toThrow('a list of { name, useClass }')
})
