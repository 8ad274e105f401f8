import 'reflect-metadata'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import * as common from '@nestjs/common'
import * as core from '@nestjs/core'
import Libsql from 'libsql'
import { expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import * as fenbuNest from '../../src/nestjs/index.ts'
import { openSqlite } from '../../src/transaction/index.ts'
import { applications } from './application.js'

const { Consume, FenbuModule, Provide, Schedule, Subscribe, serviceToken, stepToken, topicToken } = fenbuNest
const { moduleOf, withNest } = applications({ common, core, fenbuNest, serverUrl: () => 'embedded:' })

/** Like that of `@nestjs/observe`, it wraps each provider in a Proxy, each method in a plain function, and each promise in another. */
const instrument = {
  instanceDecorator(instance) {
    if (typeof instance !== 'object' || instance === null || instance instanceof Map) return instance
    return new Proxy(instance, {
      get(target, name) {
        const member = target[name]
        if (typeof member !== 'function' || name === 'constructor' || Object.keys(member).length > 0)
          return member
        const wrapper = (...args) => {
          const result = member.apply(target, args)
          return result instanceof Promise ? result.then((value) => value) : result
        }
        for (const key of Reflect.getMetadataKeys(member))
          Reflect.defineMetadata(key, Reflect.getMetadata(key, member), wrapper)
        return wrapper
      },
    })
  },
}

const providing = (useValue) =>
  moduleOf('Database', { providers: [{ provide: 'db', useValue }], exports: ['db'] })

it.each([true, false])(
  'serves calls and streams of wrapped providers with pipeline: %s',
  async (pipeline) => {
    class Stock {
      left = () => 3
      async *list() {
        yield* [1, 2]
      }
    }
    common.UseGuards({ canActivate: (context) => context.switchToRpc().getData() !== 'stranger' })(Stock)
    Provide('stock', { methods: ['left', 'list'] })(Stock)
    const imports = [FenbuModule.forFeature({ services: ['stock'] })]

    await withNest({ instrument, imports, providers: [Stock], options: { pipeline } }, async ({ nest }) => {
      const stock = nest.get(serviceToken('stock'))
      const values = [await stock.with({}).left()]
      for await (const value of stock.list()) values.push(value)
      expect(values).toEqual([3, 1, 2])
      expect(await stock.left('stranger').catch(({ details }) => details.status)).toBe(pipeline ? 403 : 3)
      for (const hook of ['setOnDispatchHook', 'setOnRequestStartHook', 'setOnRequestEndHook'])
        expect(stock[hook]).toBeUndefined()
    })
  },
)

it('starts one consumer for a wrapped provider and its aliases, with the options of the wrapped queue', async () => {
  class Worker {
    echo = (body) => body
  }
  Consume('work')(Worker.prototype, 'echo')
  const queues = ['work', { name: 'work', schema: z.string().trim() }]
  const imports = queues.map((queue) => FenbuModule.forFeature({ queues: [queue] }))
  const providers = [
    Worker,
    { provide: 'alias', useExisting: Worker },
    { provide: 'same', inject: [Worker], useFactory: (worker) => worker },
  ]

  await withNest({ instrument, imports, providers }, async ({ app }) => {
    expect(app.mq.status.consumers).toHaveLength(1)
    expect(await app.queue('work').request(' job ')).toBe('job')
  })
})

it('accepts a wrapped step, topic and database in a transaction, but no other object', async () => {
  const folder = mkdtempSync(`${tmpdir()}/fenbu-nest-instrumented-`)
  const db = await openSqlite(`sqlite:${folder}/shop.db`)
  onTestFinished(() => db.close().then(() => rmSync(folder, { recursive: true })))
  const onPlaced = vi.fn()
  class Pay {
    action = async () => 'paid'
    cancel = async () => {}
    onPlaced = (event) => onPlaced(event)
  }
  Subscribe('placed', 'pay')(Pay.prototype, 'onPlaced')
  const imports = [
    providing(db),
    FenbuModule.forFeature({ topics: ['placed'], steps: [{ name: 'pay', useClass: Pay }] }),
  ]
  const transactions = { log: `sqlite:${folder}/log.db`, databases: { db }, topics: ['placed'] }

  await withNest({ instrument, imports, options: { transactions } }, async ({ nest }) => {
    await nest.get(fenbuNest.FENBU_TRANSACTIONS).run(async (tx) => {
      const result = await tx.call(nest.get(stepToken('pay')), 1)
      expect(await tx.use(nest.get('db'))).toBe(await tx.use(db))
      await expect(tx.use(Object.create(db))).rejects.toMatchObject({ code: 'OPTION_INVALID' })
      await tx.publish(nest.get(topicToken('placed')), result)
    })
    await expect.poll(() => onPlaced.mock.calls).toEqual([['paid']])
  })
})

it('runs the schedules and the outbox of a wrapped application', async () => {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  const onReported = vi.fn()
  class Reports {
    constructor(outbox, topic) {
      this.report = (flow) => flow.transaction('report', (tx) => outbox.publish(tx, topic, 'sales'))
    }
    onReported = (event) => onReported(event)
  }
  fenbuNest.InjectOutbox()(Reports, undefined, 0)
  fenbuNest.InjectTopic('reported')(Reports, undefined, 1)
  Schedule('report', '* * * * * *')(Reports.prototype, 'report')
  Subscribe('reported', 'reports')(Reports.prototype, 'onReported')
  const imports = [
    FenbuModule.forFeature({ imports: [providing(db)], topics: ['reported'], outbox: { client: 'db' } }),
  ]
  const workflows = { client: db }

  await withNest({ instrument, imports, providers: [Reports], options: { workflows } }, () =>
    expect.poll(() => onReported.mock.calls[0]).toEqual(['sales']),
  )
})

it('sends to a wrapped queue through the outbox', async () => {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  const onEmail = vi.fn()
  class Mailer {
    send = (email) => void onEmail(email)
  }
  Consume('emails')(Mailer.prototype, 'send')
  const emails = fenbuNest.queueToken('emails')
  const outbox = { client: 'db', topics: [emails] }
  const imports = [FenbuModule.forFeature({ imports: [providing(db)], queues: ['emails'], outbox })]

  await withNest({ instrument, imports, providers: [Mailer] }, async ({ nest }) => {
    db.exec('begin')
    await nest.get(fenbuNest.FENBU_OUTBOX).publishAll(db, nest.get(emails), [{ event: 'welcome' }])
    db.exec('commit')
    await expect.poll(() => onEmail.mock.calls).toEqual([['welcome']])
  })
})
