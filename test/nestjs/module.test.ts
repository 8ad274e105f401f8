import 'reflect-metadata'
import { inspect } from 'node:util'
import { Injectable, Module, Scope } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Server } from '@nestjs/microservices'
import Libsql from 'libsql'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { connect } from '../../src/index.ts'
import {
  Consume,
  FENBU_APP,
  FenbuHealthIndicator,
  FenbuModule,
  InjectInbox,
  InjectLocks,
  InjectOutbox,
  InjectQueue,
  InjectService,
  InjectTopic,
  Provide,
  queueToken,
  Subscribe,
  serviceToken,
} from '../../src/nestjs/index.ts'
import { defineService } from '../../src/rpc/index.ts'

async function boot(metadata, root = FenbuModule.forRoot({ url: 'embedded:' })) {
  class Root {}
  Module({ ...metadata, imports: [root, ...(metadata.imports ?? [])] })(Root)
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())
  return nest
}

function gate() {
  let open = () => {}
  const opened = new Promise((resolve) => (open = resolve))
  return { open, opened }
}

describe('FenbuModule', () => {
  it('applies the interceptors of both sides', async () => {
    class Users {
      name = (user) => user
    }
    Provide('users', { methods: ['name'] })(Users)
    const root = FenbuModule.forRoot({
      url: 'embedded:',
      consume: { timeoutMs: 50_000, interceptors: [(_call, next) => next({ metadata: { user: 'ann' } })] },
      provide: { interceptors: [(call, next) => next({ args: [call.metadata.user] })] },
    })
    const nest = await boot(
      { providers: [Users], imports: [FenbuModule.forFeature({ services: ['users'] })] },
      root,
    )
    expect(await nest.get(serviceToken('users')).name()).toBe('ann')
  })

  it('opens the HTTP port of an application without services once its providers are initialised', async () => {
    const db = new Libsql(':memory:')
    const seen = []
    const warmUp = {
      provide: 'warm-up',
      inject: [FENBU_APP],
      useFactory: (app) => ({ onModuleInit: () => void seen.push(app.status.provider) }),
    }
    const root = FenbuModule.forRoot({ url: 'static:', provide: { http: {} }, workflows: { client: db } })
    const nest = await boot({ providers: [warmUp] }, root)
    expect(seen).toEqual([undefined])

    const metrics = await fetch(`http://${nest.get(FENBU_APP).status.provider.http}/metrics`)
    expect(await metrics.text()).toContain('fenbu_workflow_executing 0')
  })

  it('opens no port with serve: false, so that a script can share the options of a running server', async () => {
    const nest = await boot({}, FenbuModule.forRoot({ url: 'static:', provide: { http: {} }, serve: false }))
    expect(nest.get(FENBU_APP).status.provider).toBeUndefined()
  })

  it('provides services, consumes, and injects proxies, queues, topics and locks', async () => {
    const prices = defineService('price', { methods: { of: { input: [z.string()], output: z.number() } } })
    class Stock {
      left = () => 3
      secret = () => 'not listed'
    }
    Provide('stock', { methods: ['left'] })(Stock)
    class Prices {
      of(item) {
        return item.length
      }
    }
    Provide(prices)(Prices)
    class Shop {
      got = []
      constructor(stock, price, mails, placed, locks) {
        Object.assign(this, { stock, price, mails, placed, locks })
      }
      handle(body) {
        this.got.push(body)
      }
    }
    const injections = [
      InjectService('stock'),
      InjectService(prices),
      InjectQueue('mails'),
      InjectTopic('placed'),
      InjectLocks(),
    ]
    for (const [at, inject] of injections.entries()) inject(Shop, undefined, at)
    Consume('mails')(Shop.prototype, 'handle')
    Subscribe('placed', 'shop')(Shop.prototype, 'handle')
    const feature = FenbuModule.forFeature({
      services: [
        { service: 'stock', timeoutMs: 60_000 },
        { service: prices, timeoutMs: 60_000 },
      ],
      queues: [{ name: 'mails', schema: z.string() }],
      topics: ['placed'],
      locks: true,
    })
    const providers = [Stock, Prices, Shop, { provide: 'alias', useExisting: Stock }]
    const shop = (await boot({ imports: [feature], providers })).get(Shop)

    expect([await shop.stock.left(), await shop.price.of('HHKB键盘')]).toEqual([3, 6])
    await expect(shop.stock.secret()).rejects.toMatchObject({ code: 'RPC_NO_SUCH_METHOD' })
    await shop.mails.send('a mail')
    await shop.placed.publish('an order')
    await expect(shop.mails.send(4)).rejects.toMatchObject({ code: 'MQ_BODY_INVALID' })
    await expect.poll(() => shop.got.toSorted()).toEqual(['a mail', 'an order'])
    expect((await shop.locks.lock('job')).isHeld()).toBe(true)
  })

  it('is not ready before the startup hooks, unless it has nothing to serve', async () => {
    class Worker {
      work() {}
    }
    Consume('work')(Worker.prototype, 'work')
    class Idle extends Server {
      listen = (done) => done()
      close() {}
    }
    // Like a hybrid application after `startAllMicroservices`, a microservice has run no hook before `listen`.
    async function create(providers, options = {}) {
      class Root {}
      Module({ providers, imports: [FenbuModule.forRoot({ url: 'embedded:', ...options })] })(Root)
      const nest = await NestFactory.createMicroservice(Root, {
        strategy: new Idle(),
        logger: false,
        abortOnError: false,
      })
      onTestFinished(() => nest.close())
      return { nest, health: nest.get(FenbuHealthIndicator) }
    }

    const { nest, health } = await create([Worker])
    expect(health.isReady().fenbu).toEqual({ status: 'down', notes: [expect.stringContaining('init()')] })
    expect(health.isLive().fenbu.status).toBe('up')
    await nest.listen()
    expect(health.isReady().fenbu).toEqual({ status: 'up', notes: [] })

    for (const client of [await create([]), await create([Worker], { serve: false })])
      expect(client.health.isReady().fenbu.status).toBe('up')
  })

  it('drains before any provider is destroyed, and closes last', async () => {
    const events = []
    const [started, released] = [gate(), gate()]
    class Database {
      onModuleDestroy() {
        events.push('database closed')
      }
    }
    class Worker {
      async work() {
        started.open()
        await released.opened
        events.push('handled')
      }
    }
    Consume('work')(Worker.prototype, 'work')
    const nest = await boot({
      imports: [FenbuModule.forFeature({ queues: ['work'] })],
      providers: [Database, Worker],
    })
    const health = nest.get(FenbuHealthIndicator)
    const queue = nest.get(queueToken('work'))
    expect(health.isReady()).toEqual({ fenbu: { status: 'up', notes: [] } })
    await queue.send(1)
    await started.opened
    const closed = nest.close()
    await expect.poll(() => health.isReady().fenbu.status).toBe('down')
    expect(health.isLive().fenbu.status).toBe('up')
    released.open()
    await closed
    expect(events).toEqual(['handled', 'database closed'])
    await expect(queue.send(2)).rejects.toMatchObject({ code: 'MQ_CLOSED' })
  })

  it('lets a request that outlives the drain use the outbox and the inbox', async () => {
    const db = new Libsql(':memory:')
    onTestFinished(() => void db.close())
    class Database {}
    Module({ providers: [{ provide: 'DB', useValue: db }], exports: ['DB'] })(Database)
    class Orders {
      constructor(outbox, inbox, placed) {
        Object.assign(this, { outbox, inbox, placed })
      }
    }
    for (const [at, inject] of [InjectOutbox(), InjectInbox(), InjectTopic('placed')].entries())
      inject(Orders, undefined, at)
    const options = { imports: [Database], outbox: { client: 'DB' }, inbox: { client: 'DB' } }
    expect(() => FenbuModule.forFeature(options)).toThrow(/outbox has no topics/)
    const byValue = { ...options.outbox, service: 'shop', topics: [{ name: 'placed', publish() {} }] }
    expect(() => FenbuModule.forFeature({ outbox: byValue })).toThrow(/a list of injection tokens/)
    const nest = await boot({
      imports: [FenbuModule.forFeature({ ...options, topics: ['placed'] })],
      providers: [Orders],
    })
    const { outbox, inbox, placed } = nest.get(Orders)
    await expect.poll(() => nest.get(FENBU_APP).metrics()).toContain('topic="placed"} 0')
    await nest.close()
    db.exec('begin')
    await inbox.once(db, { consumer: 'orders', messageId: '1' }, () => outbox.publish(db, placed, 7))
    db.exec('commit')
    expect(db.prepare('select event from fenbu_event').all()).toMatchObject([{ event: '7' }])
  })

  it('takes its options from other providers, and its URL from the environment', async () => {
    vi.stubEnv('FENBU_URL', 'static:')
    class Config {}
    Module({ providers: [{ provide: 'NAME', useValue: 'orders' }], exports: ['NAME'] })(Config)
    const useFactory = async (name) => ({ name, registry: { cacheFolder: false } })
    const nest = await boot({}, FenbuModule.forRootAsync({ imports: [Config], inject: ['NAME'], useFactory }))
    expect(nest.get(FENBU_APP).status.name).toBe('orders')
  })

  it('refuses a consumer that is not a singleton', async () => {
    class PerRequest {
      work() {}
    }
    Injectable({ scope: Scope.REQUEST })(PerRequest)
    Consume('work')(PerRequest.prototype, 'work')
    await expect(boot({ providers: [PerRequest] }, FenbuModule.forRoot({ url: 'static:' }))).rejects.toThrow(
      /PerRequest .* make it a singleton/,
    )
  })
})

it('a plain proxy makes no call for Nest, test matchers and printers', async () => {
  const onCallTrace = vi.fn()
  await using app = await connect('static:', { consume: { onCallTrace } })
  const stock = app.service('stock')
  const provider = { provide: serviceToken('stock'), useValue: stock }
  await (await boot({ providers: [provider] }, FenbuModule.forRoot({ url: 'static:' }))).close()
  expect({ stock }).toEqual({ stock })
  expect(() => expect({ stock: 1 }).toEqual({ stock })).toThrow('to deeply equal')
  expect(() => expect(stock).toBeNull()).toThrow('to be null')
  expect(vi.isMockFunction(stock)).toBe(false)
  expect(inspect({ stock })).toBe('{ stock: [fenbu service "stock"] }')
  expect(JSON.stringify({ stock })).toBe('{"stock":{}}')
  await app.close()
  expect(onCallTrace).not.toHaveBeenCalled()
})
