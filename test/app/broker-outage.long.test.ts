import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import Libsql from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { FenbuModule, InjectOutbox, InjectTopic } from '../../src/nestjs/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { freePort, refusedAddress } from '../free-port.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { closing } from '../sql/clients/databases.ts'

const OPTIONS = { requireMq: false, timeoutMs: 100 }

function openDb() {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  return db
}

async function store(db, outbox, topic) {
  db.exec('begin')
  await outbox.publish(db, topic, 'order-1')
  db.exec('commit')
}

it('a publisher starts without its broker, reports that, and sends its events when the broker comes', async () => {
  const warnings = emittedWarnings()
  const port = await freePort()
  const db = openDb()
  const app = await closing(connect({ mq: `amqp://127.0.0.1:${port}` }, OPTIONS))
  const placed = app.topic('placed')
  const outbox = await closing(openOutbox(db, { topics: [placed] }))
  await store(db, outbox, placed)
  expect(warnings).toContainEqual({
    type: 'FenbuBrokerUnreachable',
    problem: expect.stringContaining(`:${port}`),
  })
  await expect
    .poll(() => app.health())
    .toMatchObject({ ready: true, notes: [expect.stringContaining('mq: ')] })

  await closing(startServer({ only: ['mq'], port }))
  const seen = []
  await placed.subscribe('delivery', (event) => void seen.push(event))
  await expect.poll(() => seen).toContain('order-1')
  expect(app.status.notes).toEqual([])
  await outbox.close()
  await app.close()
})

it('a NestJS publisher starts and closes without its broker, and keeps its event', async () => {
  emittedWarnings()
  const db = openDb()
  class Orders {
    constructor(outbox, placed) {
      this.place = () => store(db, outbox, placed)
    }
  }
  InjectOutbox()(Orders, undefined, 0)
  InjectTopic('placed')(Orders, undefined, 1)
  class Database {}
  Module({ providers: [{ provide: 'db', useValue: db }], exports: ['db'] })(Database)
  class Root {}
  Module({
    imports: [
      FenbuModule.forRoot({ url: { mq: `amqp://${await refusedAddress()}` }, ...OPTIONS }),
      FenbuModule.forFeature({ imports: [Database], topics: ['placed'], outbox: { client: 'db' } }),
    ],
    providers: [Orders],
  })(Root)

  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  await nest
    .get(Orders)
    .place()
    .finally(() => nest.close())
  expect(db.prepare(`select destination ->> 'topic' as topic from fenbu_event`).all()).toEqual([
    { topic: 'placed' },
  ])
})

it('a wrong password or virtual host fails the start although the broker is not required', async () => {
  const { amqpUrl } = await closing(startServer({ only: ['mq'] }))
  for (const wrong of [{ password: 'typo' }, { pathname: '/typo' }]) {
    const mq = Object.assign(new URL(amqpUrl), wrong).href
    await expect(connect({ mq }, { requireMq: false })).rejects.toMatchObject({
      code: 'APP_ENGINE_UNREACHABLE',
    })
  }
})

it('the broker is required by default, and an abort or an invalid value fails the start', async () => {
  const mq = `amqp://${await refusedAddress()}`
  await expect(connect({ mq }, { timeoutMs: 50 })).rejects.toMatchObject({ code: 'APP_ENGINE_UNREACHABLE' })
  await expect(connect({ mq }, { requireMq: 'no' })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  await expect(connect({ mq }, { ...OPTIONS, signal: AbortSignal.abort(new Error('stop')) })).rejects.toThrow(
    'stop',
  )
})
