import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { codeOf, latch, memoryDatabase, recordLog, recordWarnings } from '../workflow/setup.ts'

const HOUR_MS = 3_600_000

async function open(options = {}, url = 'static:') {
  const db = memoryDatabase()
  const app = await connect(url, { name: 'shop', ...options })
  onTestFinished(() => app.close({ timeoutMs: 0 }))
  return { app, db }
}

/** Runs `work` in a transaction of the driver. */
async function inTransaction(db, work) {
  db.exec('begin')
  await work(db)
  db.exec('commit')
}

const sampleOf = (app, metric) => new RegExp(`^${metric}(?:\\{.*\\})? (.*)$`, 'm').exec(app.metrics())?.[1]

describe('the workflows, outbox and inbox of an application', () => {
  it('work as those of the open functions, and are measured', async () => {
    const { app, db } = await open()
    const double = (await app.workflows(db)).define('double', (_flow, value) => 2 * value)
    await double.start(1, 21)
    expect(await double.result(1)).toBe(42)
    expect(app.metrics()).toContain('fenbu_workflow_finished_total{workflow="double",outcome="completed"} 1')

    const inbox = await app.inbox(db)
    const seen = []
    const handle = inbox.idempotent('mail', async (message) => void seen.push(message))
    for (const _ of [1, 2]) await handle('paid', { messageId: 'm1' })
    expect(seen).toEqual(['paid'])
  })

  it('report the problems of an outbox, and count the events of one table once', async () => {
    recordLog()
    const { app, db } = await open()
    const down = { name: 'mails', publish: () => Promise.reject(new Error('the mail server is down')) }
    const outbox = await app.outbox(db, { topics: [down] })
    await app.outbox(db, { topics: [{ name: 'audits', publish: async () => {} }] })
    app.addMetrics(outbox.metrics)

    await inTransaction(db, (tx) => outbox.publish(tx, down, 'paid'))
    await expect
      .poll(() => app.status.notes)
      .toEqual([expect.stringMatching(/^outbox: events wait.*is down/)])
    await expect.poll(() => sampleOf(app, 'fenbu_outbox_events')).toBe('1')
    expect(sampleOf(app, 'fenbu_transaction_problems')).toBe('1')
    expect(app.health().ready).toBe(true)
  })

  it('report a stuck run, and count it once', async () => {
    recordLog()
    const { app, db } = await open()
    const both = [await app.workflows(db), await app.workflows(db)]
    const fail = () => Promise.reject(new Error('down'))
    const order = both[0].define('order', (flow) => flow.step('pay', fail), {
      retry: { attempts: 1, exhausted: 'stuck' },
    })
    await order.start(1)

    await expect.poll(() => app.status.notes).toEqual([expect.stringMatching(/^workflows: .*stuck/)])
    await expect.poll(() => both[1].problems).toHaveLength(1)
    expect(sampleOf(app, 'fenbu_workflow_problem_runs')).toBe('1')
  })

  it('are no longer measured once their user has closed them', async () => {
    const { app, db } = await open()
    {
      await using _workflows = await app.workflows(db)
      expect(sampleOf(app, 'fenbu_workflow_executing')).toBe('0')
    }
    expect(sampleOf(app, 'fenbu_workflow_executing')).toBeUndefined()
  })

  it('follow createTables, unless they have their own', async () => {
    const { app, db } = await open({ createTables: false })
    const topics = [{ name: 'mails', publish: async () => {} }]
    for (const opening of [() => app.workflows(db), () => app.outbox(db, { topics }), () => app.inbox(db)])
      expect(await codeOf(opening())).toBe('ENGINE_TABLE_MISSING')
    expect(await codeOf(app.inbox(db, { createTables: true }))).toBe('succeeded')
  })

  it('name their method in an error', async () => {
    const { app, db } = await open()
    await expect(app.outbox(db)).rejects.toThrow('app.outbox')
    await expect(app.inbox({})).rejects.toThrow('app.inbox')
    await expect(app.workflows(db, { pollMS: 1 })).rejects.toThrow('app.workflows')
  })

  it('can be opened in the drain, but not once the application closes', async () => {
    const { app, db } = await open()
    await app.drain()
    await app.inbox(db)

    const opening = codeOf(app.workflows(db))
    await app.close()
    expect([await opening, await codeOf(app.inbox(db))]).toEqual(['APP_CLOSED', 'APP_CLOSED'])
  })
})

describe('an application that closes', () => {
  it('finishes a call, then a step, then the events of that step, and then its clients', async () => {
    const { app, db } = await open({}, 'embedded:')
    const [events, called, stepping, finishCall, finishStep] = [[], latch(), latch(), latch(), latch()]
    const mails = {
      name: 'mails',
      publish: async (event) => void events.push(`${event} ${await stock.take()}`),
    }
    const outbox = await app.outbox(db, { topics: [mails], pollMs: HOUR_MS })
    const workflows = await app.workflows(db)
    const quick = workflows.define('quick', () => 'run in the drain')
    const slow = workflows.define('slow', (flow) =>
      flow.step('ship', async () => {
        stepping.resolve()
        await finishStep
        await (await app.lock('sku')).close()
        await inTransaction(db, (tx) => outbox.publish(tx, mails, 'shipped'))
      }),
    )
    await app.provide('stock', {
      take: () => 1,
      async buy() {
        called.resolve()
        await finishCall
        await quick.start(1)
        return await quick.result(1)
      },
    })
    const stock = app.service('stock', { timeoutMs: 60_000 })
    await slow.start(1)
    const bought = stock.buy()
    await Promise.all([called, stepping])

    const closed = app.close({ timeoutMs: HOUR_MS })
    finishCall.resolve()
    expect(await bought).toBe('run in the drain')

    // `define` is refused once the worker has stopped claiming.
    let version = 0
    await expect
      .poll(() => codeOf((async () => workflows.define('probe', () => {}, { version: ++version }))()))
      .toBe('WORKFLOW_CLOSED')
    finishStep.resolve()
    await closed
    expect(events).toEqual(['shipped 1'])
  })

  it('ends the watches of streams after its calls, and logs no failure', async () => {
    const records = recordLog()
    const { app, db } = await open({}, 'embedded:')
    const order = (await app.workflows(db)).define('order', (flow) =>
      flow.waitFor('payment', { timeoutMs: HOUR_MS }),
    )
    const watching = latch()
    await app.provide('orders', {
      watch: (id) => order.watch(id),
      async outcome(id) {
        let last = { state: 'none' }
        for await (last of order.watch(id)) watching.resolve()
        return last.state
      },
    })
    await order.startAll([[1], [2]])
    const orders = app.service('orders', { timeoutMs: 60_000 })
    const stream = orders.watch(1)[Symbol.asyncIterator]()
    await stream.next()
    const rest = codeOf(
      (async () => {
        while (!(await stream.next()).done);
      })(),
    )
    const outcome = orders.outcome(2)
    await watching

    const drained = app.drain({ timeoutMs: HOUR_MS })
    await order.signal(2, 'payment', true)
    expect([await outcome, await rest]).toEqual(['completed', 'WORKFLOW_CLOSED'])
    await drained
    expect(records.filter(({ event }) => event === 'handler.failed')).toEqual([])
  })

  it('stops its worker after half of the drain time, and gives a step no more than that time', async () => {
    recordWarnings()
    const { app, db } = await open({ drainTimeoutMs: 100 })
    const [stepping, aborted] = [latch(), latch()]
    const work = async ({ signal }) => {
      stepping.resolve()
      await once(signal, 'abort')
      aborted.resolve()
    }
    const slow = (await app.workflows(db)).define('slow', (flow) => flow.step('work', work))
    await slow.start(1)
    await stepping

    const result = codeOf(slow.result(1))
    await app.drain()
    await aborted
    await app.close()
    expect(await result).toBe('WORKFLOW_CLOSED')
  })
})
