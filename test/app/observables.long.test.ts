// Every function that fenbu runs as a unit of work may return an Observable, or a promise of one.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import Libsql from 'libsql'
import { defer, EMPTY, Observable, of, throwError } from 'rxjs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect } from '../../src/index.ts'
import { currentCall, defineError, defineService } from '../../src/rpc/index.ts'
import { mockService, testWorkflows } from '../../src/testing/index.ts'
import { openInbox, openSqlite } from '../../src/transaction/index.ts'

const Declined = defineError('DECLINED')

async function start() {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-observables-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const shop = await openSqlite(`sqlite:${join(directory, 'shop.db')}`)
  onTestFinished(() => shop[Symbol.asyncDispose]())
  const transactions = { log: `sqlite:${join(directory, 'log.db')}`, databases: { shop } }
  const app = await connect('embedded:', { transactions, consume: { timeoutMs: 60_000 } })
  onTestFinished(() => app.close())
  return { app, shop }
}

function database() {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  return db
}

describe.each([
  ['an Observable', (observable) => observable],
  ['a promise of an Observable', async (observable) => observable],
])('%s', (_title, returned) => {
  /** `cold(name)` is a function whose result records the name only when it gets a subscriber. */
  function recorder() {
    const ran = []
    const cold = (name) => () => returned(defer(async () => ran.push(name) && name))
    return { ran, cold }
  }

  it('is the result, the error or the stream of a call', async () => {
    const { app } = await start()
    await app.provide('stock', {
      last: () => returned(of(1, 2)),
      none: () => returned(EMPTY),
      fail: () => returned(throwError(() => Declined('no'))),
      method: () => returned(defer(async () => currentCall().method)),
      ask: (callback) => callback(),
      lookalike: async () => ({ subscribe: 'weekly' }),
    })
    const stock = app.service('stock')
    expect([await stock.last(), await stock.none(), await stock.method()]).toEqual([2, undefined, 'method'])
    await expect(stock.fail()).rejects.toMatchObject({ code: 'DECLINED' })
    expect(await stock.ask(() => returned(of(3)))).toBe(3)
    expect(await stock.lookalike()).toEqual({ subscribe: 'weekly' })
    expect(await mockService({ last: () => returned(of(1, 2)) }).last()).toBe(2)

    const prices = defineService('prices', {
      methods: { one: { output: z.number() }, all: { stream: z.number() } },
    })
    await app.provide(prices, { one: () => returned(of(1, 2)), all: () => returned(of(1, 2)) })
    const values = [await app.service(prices).one()]
    for await (const value of app.service(prices).all()) values.push(value)
    expect(values).toEqual([2, 1, 2])
  })

  it('handles a message, and its error makes a dead letter', async () => {
    const [{ app, shop }, { ran, cold }] = [await start(), recorder()]
    await app.queue('single').consume(cold('single'))
    await app.queue('batch').consumeBatches(cold('batch'), { batchSize: 1 })
    await app.queue('once').consume(app.transactions.idempotent('once', shop, cold('once')))
    const failing = () => returned(throwError(() => new Error('failed')))
    await app.queue('failing').consume(failing, { retryDelaysMs: [], onDead: cold('dead') })
    await app.topic('placed').subscribe('delivery', cold('topic'))

    expect(await app.queue('single').request(1)).toBe('single')
    for (const queue of ['batch', 'once', 'failing']) await app.queue(queue).send(1)
    await app.topic('placed').publish(1)
    await expect.poll(() => ran.toSorted()).toEqual(['batch', 'dead', 'once', 'single', 'topic'])
  })

  it('loses its subscriber when the call, the attempt of the message or the term ends', async () => {
    const { app } = await start()
    const ended = []
    const endless = (name, stop?) => () =>
      returned(
        new Observable(() => {
          setImmediate(() => stop?.abort())
          return () => ended.push(name)
        }),
      )
    const [call, term] = [new AbortController(), new AbortController()]

    await app.provide('stock', { wait: endless('call', call) })
    await expect(app.service('stock').with({ signal: call.signal }).wait()).rejects.toThrow('aborted')
    await expect(app.locks.lead('job', endless('term', term), { signal: term.signal })).rejects.toThrow(
      'aborted',
    )
    await app
      .queue('slow')
      .consume(endless('message'), { handlerTimeoutMs: 20, retryDelaysMs: [], onDead() {} })
    await app.queue('slow').send(1)
    await expect.poll(() => ended.toSorted()).toEqual(['call', 'message', 'term'])
  })

  it('runs within its transaction or step', async () => {
    const [{ app, shop }, { ran, cold }] = [await start(), recorder()]
    const { transactions } = app
    const step = transactions.step('reserve', {
      action: cold('action'),
      confirm: cold('confirm'),
      cancel: cold('cancel'),
    })
    expect(await transactions.run((tx) => returned(defer(() => tx.call(step, 1))))).toBe('action')
    await expect.poll(() => ran).toEqual(['action', 'confirm'])
    const declined = (tx) => tx.call(step, 1).then(() => throwError(() => Declined('no')))
    await expect(transactions.run(declined)).rejects.toThrow('no')
    await expect.poll(() => ran.slice(2)).toEqual(['action', 'cancel'])

    const guarded = transactions.step('guarded', {
      action: transactions.guarded(shop, cold('guarded')),
      cancel() {},
    })
    await app.provide('depot', transactions.participant(shop, { take: cold('participant') }))
    const depot = transactions.service('depot', app.service('depot'))
    expect(await transactions.run((tx) => tx.call(guarded, 1))).toBe('guarded')
    expect(await transactions.run((tx) => depot.in(tx).take())).toBe('participant')
    expect(await transactions.run(async () => [await transactions.run(cold('joined'))])).toEqual(['joined'])
  })

  it('counts for an inbox only when it has completed', async () => {
    const { ran, cold } = recorder()
    await using inbox = await openInbox(database())
    const context = { messageId: 'a' }
    const failing = () => returned(throwError(() => new Error('failed')))

    await expect(inbox.idempotent('billing', failing)(1, context)).rejects.toThrow('failed')
    for (const name of ['first', 'repeat']) await inbox.idempotent('billing', cold(name))(1, context)
    expect(ran).toEqual(['first'])
  })

  it('runs in every function of a workflow', async () => {
    const { ran, cold } = recorder()
    await using workflows = await testWorkflows(database())
    const order = workflows.define('order', async (flow) => {
      const results = [
        await flow.step('a', cold('step'), { compensate: cold('compensate') }),
        await flow.transaction('b', cold('transaction')),
      ]
      throw Declined(results.join())
    })
    const plain = workflows.define('plain', cold('function'))
    const job = workflows.schedule('job', '0 3 1 1 *', cold('job'))

    await order.start('1')
    await workflows.advance(0)
    await expect(order.result('1')).rejects.toThrow('step,transaction')
    await plain.start('1')
    await workflows.advance(0)
    expect(await plain.result('1')).toBe('function')
    await job.trigger()
    await workflows.advance(0)
    // `testWorkflows` runs each action twice.
    expect(ran).toEqual(['step', 'step', 'transaction', 'compensate', 'function', 'job'])
  })
})

it('does not take the proxy of a service for an Observable', async () => {
  const { app } = await start()
  const stock = app.service('stock')
  expect((await app.transaction(async () => stock)) === stock).toBe(true)
})
