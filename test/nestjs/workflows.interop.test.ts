// Workflows and outboxes with Nest's HTTP server, and inside fenbu's transactions, on TypeORM and PostgreSQL.
import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { FENBU_APP, FENBU_OUTBOX, FENBU_WORKFLOWS, FenbuModule } from '../../src/nestjs/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openShop } from '../sql/clients/databases.ts'
import { latch, open } from '../workflow/setup.ts'

const payment = (flow) => flow.waitFor('paid')

async function boot(client, options = {}, providers = []) {
  const { ExpressAdapter } = await thirdPartyPackage('@nestjs/platform-express')
  class Root {}
  Module({ imports: [FenbuModule.forRoot({ ...options, workflows: { client, pollMs: 20 } })], providers })(
    Root,
  )
  const nest = await NestFactory.create(Root, new ExpressAdapter(), { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())
  return { nest, app: nest.get(FENBU_APP), pay: nest.get(FENBU_WORKFLOWS).define('pay', payment) }
}

describe('at shutdown, an HTTP request', () => {
  /** Serves a route that starts, signals and awaits a run once `proceed` has resolved. */
  async function listen({ nest, pay }, proceed) {
    const arrived = latch()
    nest.use(async (_request, response) => {
      arrived.resolve()
      await proceed
      await pay.start(1)
      await pay.signal(1, 'paid', 'by card')
      response.set('connection', 'close').send(await pay.result(1).catch((error) => error.code))
    })
    await nest.listen(0, '127.0.0.1')
    const url = await nest.getUrl()
    return { arrived, send: () => fetch(url).then((response) => response.text()) }
  }

  /** The request arrives while Nest destroys the providers, when the worker has stopped. */
  async function answerAfterDrain(client, drainTimeoutMs) {
    const drained = latch()
    const onModuleDestroy = () => {
      drained.resolve()
      return arrived
    }
    const booted = await boot(client, { drainTimeoutMs }, [
      { provide: 'slow', useValue: { onModuleDestroy } },
    ])
    const { arrived, send } = await listen(booted, drained)
    const [answer] = await Promise.all([drained.then(send), booted.nest.close()])
    return answer
  }

  it('that streams a watch delays no drain, and ends with it', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    const { nest, pay } = await boot(client, { drainTimeoutMs: 3_600_000 })
    nest.use(async (_request, response) => {
      response.set('connection', 'close')
      try {
        for await (const { state } of pay.watch(1)) response.write(`${state} `)
      } catch (error) {
        response.end(error.code)
      }
    })
    await nest.listen(0, '127.0.0.1')
    await pay.start(1)
    const stream = await fetch(await nest.getUrl(), { headers: { accept: 'text/event-stream' } })
    await nest.close()
    expect(await stream.text()).toMatch(/ WORKFLOW_CLOSED$/)
  })

  it('that is an event stream delays no drain, so that a provider can end it', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    const destroyed = latch()
    const ender = { provide: 'ender', useValue: { onModuleDestroy: () => destroyed.resolve() } }
    const { nest } = await boot(client, { drainTimeoutMs: 3_600_000 }, [ender])
    nest.use((_request, response) => {
      response.set({ connection: 'close', 'content-type': 'text/event-stream' }).flushHeaders()
      void destroyed.then(() => response.end('ended'))
    })
    await nest.listen(0, '127.0.0.1')
    const stream = await fetch(await nest.getUrl())
    await nest.close()
    expect(await stream.text()).toBe('ended')
  })

  it('that is in flight starts, signals and awaits a run in the only process', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    const booted = await boot(client, { drainTimeoutMs: 60_000 })
    const closing = latch()
    const { arrived, send } = await listen(booted, closing)
    const answer = send()
    await arrived

    const closed = booted.nest.close()
    await expect.poll(() => booted.app.health().ready).toBe(false)
    closing.resolve()
    expect(await answer).toBe('by card')
    await closed
  })

  it('that is in flight has its event sent, also in an application without workflows', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    const { ExpressAdapter } = await thirdPartyPackage('@nestjs/platform-express')
    const sent = []
    const mails = { name: 'mails', publish: async (event) => void sent.push(event) }
    const providers = Object.entries({ client, mails }).map(([provide, useValue]) => ({ provide, useValue }))
    const imports = [{ module: class Shared {}, providers, exports: providers }]
    class Root {}
    Module({
      imports: [
        FenbuModule.forRoot({ url: 'static:', name: 'shop', drainTimeoutMs: 60_000 }),
        FenbuModule.forFeature({ imports, outbox: { client: 'client', topics: ['mails'] } }),
      ],
    })(Root)
    const nest = await NestFactory.create(Root, new ExpressAdapter(), { logger: false, abortOnError: false })
    const [arrived, closing] = [latch(), latch()]
    nest.use(async (_request, response) => {
      arrived.resolve()
      await closing
      await nest.get(FENBU_APP).drain()
      await client.transaction((tx) => nest.get(FENBU_OUTBOX).publish(tx, mails, 'paid'))
      response.set('connection', 'close').end()
    })
    await nest.listen(0, '127.0.0.1')
    const answer = fetch(await nest.getUrl())
    await arrived

    const closed = nest.close()
    await expect.poll(() => nest.get(FENBU_APP).health().ready).toBe(false)
    closing.resolve()
    await Promise.all([answer, closed])
    expect(sent).toEqual(['paid'])
  })

  it('that arrives after the drain gets its result from another process', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    const other = await open(client, { pollMs: 20 })
    other.define('pay', payment)
    expect(await answerAfterDrain(client, 60_000)).toBe('by card')
  })

  it('that awaits a run which no process executes fails after the drain time, and its run is kept', async () => {
    const { client } = await openShop('typeorm', 'postgres')
    expect(await answerAfterDrain(client, 200)).toBe('WORKFLOW_CLOSED')
    expect(await (await open(client)).define('pay', payment).result(1)).toBe('by card')
  })
})

describe.each([
  ['a pivot', 1, /commit/i],
  ['XA', 2, /prepare transaction/i],
])('a saga that commits with %s', (_, databaseCount, ending) => {
  it('starts its run if and only if it commits', async () => {
    const shops = []
    while (shops.length < databaseCount) shops.push(await openShop('typeorm', 'postgres'))
    const [{ client, ids }] = shops
    const databases = Object.fromEntries(shops.map((shop, at) => [`shop${at}`, shop.client]))
    const { nest, app, pay } = await boot(client, { transactions: { log: client.options.url, databases } })
    const compensated = []
    const step = app.transactions.step('take', { action() {}, cancel: (id) => void compensated.push(id) })
    await nest.init()

    // A deferred trigger sees the statement that ends the transaction of a new run.
    await client.query(`create table endings (statement text);
      create function record_ending() returns trigger language plpgsql
        as 'begin insert into endings values (current_query()); return null; end';
      create constraint trigger ending after insert on fenbu_workflow initially deferred
        for each row execute function record_ending()`)

    // A violation of this constraint fails the commit of the pivot, or the prepare of the other database.
    const last = shops.at(-1).client
    await last.query('create table seats (seat int unique deferrable initially deferred)')
    const place = (id, seat) =>
      app.transaction(async (tx) => {
        const orders = await tx.use(client)
        await tx.call(step, id)
        await shops[0].insert(orders, id)
        await pay.start(id, undefined, { tx: orders })
        if (seat === undefined) throw new Error('no seat is left')
        await (await tx.use(last)).query('insert into seats values ($1)', [seat])
      })

    await place(1, 7)
    await expect(place(2, undefined)).rejects.toThrow('no seat is left')
    await expect(place(3, 7)).rejects.toThrow('duplicate key')

    await pay.signal(1, 'paid', 'by card')
    expect(await pay.result(1)).toBe('by card')
    expect([await ids(), await client.query('select id from fenbu_workflow')]).toEqual([[1], [{ id: '1' }]])
    expect(await client.query('select * from endings')).toEqual([
      { statement: expect.stringMatching(ending) },
    ])
    await expect.poll(() => compensated).toEqual([2, 3])
  })
})
