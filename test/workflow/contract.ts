import { expect, it, onTestFinished, vi } from 'vitest'
import { openInbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { closing, leaseOptions, openShop } from '../sql/clients/databases.ts'
import { codeOf, DAY_MS, Declined, HOUR_MS, latch, MINUTE_MS, open, recordWarnings } from './setup.ts'

/** Texts that some quoting, placeholder syntax or collation gets wrong. */
const TEXTS = ['a', 'A', 'a ', '键😀', `'); --`, '\\', `\\'`, '"', '$1', '$$', '?', ':name', '$&', '[1]']

/** The contract of `openWorkflows`, for one client on one dialect. */
export function itRunsWorkflows(name: string, dialect: string): void {
  async function openWithShop(options = {}) {
    const shop = await openShop(name, dialect)
    return {
      ...shop,
      workflows: await open(shop.client, { ...(await leaseOptions(name, shop.url)), ...options }),
    }
  }

  it('completes a paid order, and compensates an unpaid and a cancelled one in reverse order', async () => {
    const { workflows, insert, ids } = await openWithShop()
    const undone = []
    const fulfil = workflows.define('fulfil', async (flow, id) => {
      await flow.step('reserve', () => `shelf ${id}`, { compensate: (shelf) => undone.push(shelf) })
      await flow.transaction('place', (tx) => insert(tx, id).then(() => id), {
        compensate: (placed, tx) => insert(tx, -placed).then(() => undone.push(placed)),
      })
      const payment = await flow.waitFor('paid', { timeoutMs: 15 * MINUTE_MS })
      if (payment === undefined) throw Declined('unpaid', { id })
      await flow.sleep('cooling-off', 7 * DAY_MS)
      return payment
    })
    const payment = { cents: 2n ** 70n, at: new Date(5), lines: new Map([['键', Buffer.from('\0')]]) }

    for (const id of [1, 2, 3]) await fulfil.start(id, id)
    await workflows.advance(MINUTE_MS)
    await fulfil.signal(1, 'paid', payment)
    await fulfil.cancel(3)
    await workflows.advance(DAY_MS)
    expect(await fulfil.status(1)).toMatchObject({ state: 'waiting', input: 1 })
    await workflows.advance(7 * DAY_MS)

    expect(await fulfil.result(1)).toEqual(payment)
    await expect(fulfil.result(2)).rejects.toMatchObject({ code: 'SHOP_DECLINED', data: { id: 2 } })
    expect(await codeOf(fulfil.result(3))).toBe('WORKFLOW_CANCELLED')
    expect(await codeOf(fulfil.signal(2, 'paid', 1))).toBe('WORKFLOW_TOO_LATE')
    expect(await codeOf(fulfil.signal(4, 'paid', 1))).toBe('WORKFLOW_NOT_FOUND')
    expect([undone, await ids(), workflows.problems]).toEqual([
      [3, 'shelf 3', 2, 'shelf 2'],
      [-3, -2, 1, 2, 3],
      [],
    ])
  })

  it('commits the starts, writes and claims of many runs together', async () => {
    const { workflows } = await openWithShop()
    const commit = vi.spyOn(RunStore.prototype, 'commit')
    onTestFinished(() => commit.mockRestore())
    const echo = workflows.define('echo', (flow, text) => flow.step('echo', () => text))
    const ids = [...TEXTS, 'a\nb'].flatMap((text) => [1, 2, 3, 4].map((copy) => `${copy}${text}`))

    await Promise.all(ids.slice(0, 8).map((id) => echo.start(id, id)))
    await echo.startAll(ids.map((id) => [id, id]))
    expect(await Promise.all(ids.map((id) => echo.result(id)))).toEqual(ids)

    // A batch that fails is repeated run by run, so only its own result shows that it works.
    const results = await Promise.all(commit.mock.results.map(({ value }) => value))
    expect(results.some(({ stamps }) => stamps.size > 1)).toBe(true)
  })

  it('delays, orders, watches, lists and counts runs', async () => {
    const { workflows } = await openWithShop()
    const job = workflows.define(TEXTS.join(''), (flow) => flow.id, { perKey: { key: (id) => id, limit: 1 } })
    await job.startAll(
      TEXTS.map((id) => [id, id]),
      { delayMs: HOUR_MS, priority: -1 },
    )
    await job.start('urgent', 'urgent', { delayMs: HOUR_MS, priority: 1 })
    const watches = TEXTS.map((id) => job.watch(id))
    const states = () => Promise.all(watches.map(async (watch) => (await watch.next()).value.state))
    expect(await states()).toEqual(TEXTS.map(() => 'waiting'))
    expect(await job.counts()).toMatchObject({ waiting: TEXTS.length + 1, queued: 0 })

    await workflows.advance(2 * HOUR_MS)
    expect(await states()).toEqual(TEXTS.map(() => 'completed'))
    const listed = []
    for (let page = {}; listed.length === 0 || page.next !== undefined; listed.push(...page.runs))
      page = await job.list({ state: 'completed', limit: 2, after: page.next })
    expect(listed.map(({ id }) => id).sort()).toEqual([...TEXTS, 'urgent'].sort())
  })

  it('keeps children until their parent has the outcomes, cancels them, and continues a run', async () => {
    const { workflows, query } = await openWithShop({ retentionMs: HOUR_MS })
    const child = workflows.define(TEXTS.join(''), async (flow, hours) => {
      if (hours < 0) throw Declined('no')
      await flow.sleep('work', hours * HOUR_MS)
      return hours
    })
    const parent = workflows.define(
      'parent',
      async (flow, outcomes) => outcomes ?? flow.continueWith(await flow.all('work', child, [5, -1, 0])),
    )
    for (const id of [1, 2]) await parent.start(id)
    await workflows.advance(2 * HOUR_MS)
    await parent.cancel(2)
    expect(await codeOf(parent.result(2))).toBe('WORKFLOW_CANCELLED')

    await workflows.advance(3 * HOUR_MS + MINUTE_MS)
    expect(await parent.result(1)).toMatchObject([
      { result: 5 },
      { error: { code: 'SHOP_DECLINED' } },
      { result: 0 },
    ])
    await workflows.advance(2 * HOUR_MS)
    expect(await query('select id from fenbu_workflow')).toEqual([])
  })

  it('triggers and restarts a tick, but not beside an unfinished one', async () => {
    recordWarnings()
    const { workflows } = await openWithShop()
    let work = (_flow) => Promise.reject(new Error('typo'))
    const report = workflows.schedule('report', '0 0 29 2 *', (flow) => work(flow), { catchUpMs: 0 })
    const failed = await report.trigger()
    await workflows.advance(MINUTE_MS)
    expect(workflows.problems).toEqual([expect.stringContaining(failed)])
    expect(await codeOf(report.trigger({ at: new Date(failed) }))).toBe('WORKFLOW_ID_REUSED')

    work = (flow) => flow.sleep('work', MINUTE_MS)
    await report.trigger()
    expect(await codeOf(report.trigger())).toBe('WORKFLOW_SKIPPED')
    expect(await codeOf(report.restart(failed))).toBe('WORKFLOW_NOT_RESTARTABLE')
    await workflows.advance(HOUR_MS)
    await report.restart(failed)
    await workflows.advance(HOUR_MS)
    expect([(await report.status(failed)).state, workflows.problems]).toEqual(['completed', []])
  })

  it('starts a run if and only if the transaction of its caller commits', async () => {
    const { workflows, client, transaction, insert, ids } = await openWithShop()
    const echo = workflows.define('echo', (_, input) => input)
    const parent = workflows.define('parent', (flow) =>
      flow.transaction('fork', (tx) => echo.start('child', 3, { tx })),
    )

    const failing = transaction(async (tx) => {
      await echo.start('never', 1, { tx })
      throw Declined('no')
    })
    expect(await codeOf(failing)).toBe('SHOP_DECLINED')
    await transaction(async (tx) => {
      await echo.start('kept', { a: 1, b: 2 }, { tx })
      await echo.start('kept', { b: 2, a: 1 }, { tx })
      expect(await codeOf(echo.start('kept', 3, { tx }))).toBe('WORKFLOW_ID_REUSED')
      await insert(tx, 1)
    })
    await parent.start(1)
    await parent.result(1)

    expect([await echo.result('kept'), await echo.result('child'), await ids()]).toEqual([
      { a: 1, b: 2 },
      3,
      [1],
    ])
    await workflows.close()
    expect(await codeOf(echo.start('never', 1, { tx: client }))).toBe('TX_NOT_IN_TRANSACTION')
    expect(await echo.status('never')).toBeUndefined()
  })

  it('starts many runs alone and in a transaction, and limits them by key and by rate', async () => {
    const { workflows, transaction } = await openWithShop()
    const begun = []
    const sync = workflows.define(
      'sync',
      (flow) => flow.step('begin', () => void begun.push(flow.id)).then(() => flow.sleep('work', HOUR_MS)),
      { perKey: { key: (text) => text, limit: 1 }, perSecond: 1 },
    )
    const pairs = (...ids) => ids.map((id) => [id, TEXTS[id % 2]])

    const failing = transaction((tx) =>
      sync.startAll(pairs(7, 8), { tx }).then(() => Promise.reject(Declined('no'))),
    )
    expect(await codeOf(failing)).toBe('SHOP_DECLINED')
    await sync.startAll(pairs(1, 2))
    await workflows.advance(MINUTE_MS)
    await sync.startAll(pairs(2, 3))
    await transaction(async (tx) => {
      await sync.startAll(pairs(3, 4, 5), { tx })
      expect(await codeOf(sync.startAll([[4, 'other'], ...pairs(5)], { tx }))).toBe('WORKFLOW_ID_REUSED')
    })

    await workflows.advance(HOUR_MS)
    expect(begun.toSorted()).toEqual(['1', '2', '3', '4'])
    await workflows.advance(HOUR_MS)
    expect([begun.slice(4), await sync.status(7), workflows.problems]).toEqual([['5'], undefined, []])
  })

  // The order depends on the engine. The test above has startAll and keys with each client.
  for (const _ of name === 'driver' ? [name] : repeatsInDeepRun(name))
    it('begins the runs of a key in the order of their starts, also those of startAll in a transaction', async () => {
      const { workflows, transaction } = await openWithShop()
      const begun = []
      const sync = workflows.handle('sync')
      const pairs = (from, count) =>
        Array.from({ length: count }, (_, index) => [from - index, TEXTS[index % 2 ? 3 : 4]])
      await sync.startAll(pairs(900, 10))
      await transaction((tx) => sync.startAll(pairs(700, 130), { tx }))
      await transaction(async (tx) => {
        for (const [id, key] of pairs(500, 4)) await sync.start(id, key, { tx })
      })

      // One admission gives many places. Runs that are claimed together would begin in any order.
      const perKey = { key: (text) => text, limit: 200 }
      workflows.define('sync', ({ id }) => void begun.push(Number(id)), { perKey, concurrency: 1 })
      await workflows.advance(0)
      const ids = [...pairs(900, 10), ...pairs(700, 130), ...pairs(500, 4)].map(([id]) => id)
      const byKey = (list) => list.toSorted((a, b) => (a % 2) - (b % 2))
      expect(byKey(begun)).toEqual(byKey(ids))
    })

  it('undoes the starting transaction once at the deadline, unless the run has cleared it', async () => {
    const { workflows, transaction, insert, ids } = await openWithShop()
    async function run(flow) {
      await flow.waitFor('paid')
      await flow.clearDeadline()
      await flow.sleep('delivery', DAY_MS)
    }
    const options = { perKey: { key: (id) => id % 2, limit: 1 }, onAbort: (id, tx) => insert(tx, -id) }
    const purchase = workflows.define('purchase', run, options)
    const deadline = new Date(Date.now() + HOUR_MS)
    for (const id of [1, 2, 3])
      await transaction((tx) => insert(tx, id).then(() => purchase.start(id, id, { tx, deadline })))
    await purchase.signal(1, 'paid', true)

    await workflows.advance(2 * HOUR_MS)
    expect([await ids(), (await purchase.status(1)).state]).toEqual([[-3, -2, 1, 2, 3], 'waiting'])
  })

  it('keeps ids, names and large values as they are', async () => {
    const { workflows } = await openWithShop()
    const echo = workflows.define(TEXTS.join(''), async (flow, text) => {
      const failure = await flow
        .step(text, () => Promise.reject(Declined(`${text}\0`)))
        .catch((error) => error)
      return [flow.id, failure.message, (await flow.waitFor(text)).length]
    })

    for (const text of TEXTS) await echo.start(text, text)
    await workflows.advance(0)
    for (const text of TEXTS) await echo.signal(text, text, 'x'.repeat(text === 'a' ? 250_000 : 1))
    await workflows.advance(0)

    expect(await Promise.all(TEXTS.map((text) => echo.result(text)))).toEqual(
      TEXTS.map((text) => [text, `${text}\0`, text === 'a' ? 250_000 : 1]),
    )
  })

  it('rolls back the attempts of a transaction that fail, and refuses calls that need a second connection', async () => {
    const { workflows, insert, ids } = await openWithShop()
    let attempts = 0
    const place = workflows.define('place', (flow) =>
      flow.transaction('insert', async (tx) => {
        await insert(tx, ++attempts)
        if (attempts < 3) throw new Error('down')
        return Promise.all([place.start(2), place.status(1), place.cancel(1), place.result(1)].map(codeOf))
      }),
    )

    await place.start(1)
    await workflows.advance(MINUTE_MS)
    expect([await place.result(1), await ids()]).toEqual([Array(4).fill('WORKFLOW_IN_TRANSACTION'), [3]])
  })

  it("stores the result of the client's insert, and the code of its error", async () => {
    const { workflows, insert } = await openWithShop()
    const place = workflows.define('place', (flow) =>
      flow.transaction('insert', (tx) => insert(tx, 1), { retry: { attempts: 1 } }),
    )
    for (const id of [1, 2]) {
      await place.start(id)
      await workflows.advance(0)
    }
    expect(await place.status(1)).toMatchObject({ state: 'completed' })
    expect((await place.status(2)).error.code).toMatch(/23505|ER_DUP_ENTRY|SQLITE_CONSTRAINT|P2002/)
  })

  it('lets a handler of an inbox start a run in its transaction, and refuses a signal there', async () => {
    const { workflows, client } = await openWithShop()
    const inbox = await closing(openInbox(client))
    const order = workflows.define('order', (_, input) => input)
    await workflows.advance(0)

    const handle = async (id, tx) => order.start(id, await codeOf(order.signal(id, 'paid', true)), { tx })
    await inbox.idempotent('orders', handle)(1, { messageId: 'a' })
    expect(await order.result(1)).toBe('WORKFLOW_IN_TRANSACTION')
  })

  it('executes each of many concurrently started and signalled runs once', async () => {
    const { client, another, insert, ids, url } = await openShop(name, dialect)
    // Two SQLite connections in one process would block each other's event loop.
    const clients = dialect === 'sqlite' ? [client] : [client, (await another()).client]
    const steps = []
    const handles = []
    for (const each of clients) {
      const options = { concurrency: 4, pollMs: 50, ...(await leaseOptions(name, url)) }
      const workflows = await closing(openWorkflows(each, options))
      const run = async (flow, id) => {
        await flow.step('count', () => steps.push(id))
        await flow.transaction('insert', async (tx) => void (await insert(tx, id)))
        return (await flow.waitFor('a')) + (await flow.waitFor('b'))
      }
      handles.push(workflows.define('order', run))
    }

    const all = Array.from({ length: 30 }, (_, id) => id)
    const place = async (id) => {
      await Promise.all(handles.map((each) => each.start(id, id)))
      await Promise.all([handles[0].signal(id, 'a', id), handles.at(-1).signal(id, 'b', 0)])
      return handles[0].result(id)
    }
    expect(await Promise.all(all.map(place))).toEqual(all)
    expect([await ids(), steps.toSorted((a, b) => a - b)]).toEqual([all, all])
  })

  it('runs and skips ticks, reports stuck runs, and deletes only finished runs', async () => {
    recordWarnings()
    const { workflows, query } = await openWithShop({ retentionMs: 5 * HOUR_MS })
    workflows.schedule('report', '0 * * * *', (flow) => flow.sleep('work', 90 * MINUTE_MS), { catchUpMs: 0 })
    await workflows.advance(4 * HOUR_MS)
    const ticks = await query('select id, outcome from fenbu_workflow order by id')
    expect(ticks.slice(0, 2).map(({ outcome }) => String(outcome))).toEqual(['completed', 'skipped'])

    await workflows.define('waiting', (flow) => flow.waitFor('never')).start(1)
    await workflows.advance(6 * HOUR_MS)
    await workflows.define('broken', () => null.field).start(2)
    await workflows.advance(0)

    const left = (await query('select id from fenbu_workflow')).map(({ id }) => String(id))
    expect([left.includes('1'), left.includes(String(ticks[0].id))]).toEqual([true, false])
    expect(workflows.problems).toEqual([
      expect.stringMatching(/"2" of "broken" is stuck.*TypeError.*contract.ts/),
    ])
  })

  if (dialect === 'sqlite') return

  it('commits a transaction during which a signal arrives, and keeps the signal', async () => {
    const { workflows, insert, ids } = await openWithShop()
    const begun = latch()
    const sent = latch()
    let attempts = 0
    const order = workflows.define('order', async (flow) => {
      await flow.transaction('insert', (tx) =>
        insert(tx, ++attempts)
          .then(begun.resolve)
          .then(() => sent),
      )
      return flow.waitFor('change')
    })
    await order.start(1)
    await begun
    await order.signal(1, 'change', 5, { key: 'a' })
    sent.resolve()
    expect([await order.result(1), await ids()]).toEqual([5, [1]])
  })

  it('rolls back the transaction of a worker whose run was taken over', async () => {
    const { workflows, another, insert, ids, url } = await openWithShop()
    const begun = latch()
    const thawed = latch()
    const frozen = workflows.define('order', (flow) =>
      flow.transaction('insert', async (tx) => {
        await insert(tx, 1)
        begun.resolve()
        await thawed
      }),
    )
    await frozen.start(1)
    await begun

    const second = await another()
    const successor = await open(second.client, await leaseOptions(name, url))
    successor.define('order', (flow) =>
      flow.transaction('insert', (tx) => second.insert(tx, 2).then(() => 'successor')),
    )
    await successor.advance(2 * MINUTE_MS)
    thawed.resolve()

    expect([await frozen.result(1), await ids()]).toEqual(['successor', [2]])
  })

  it('commits nothing of a transaction that sends COMMIT, or that continues after its timeout', async () => {
    const { workflows, insert, raw, ids } = await openWithShop()
    const timedOut = latch()
    const late = []
    const retry = { attempts: 1 }
    const order = workflows.define('order', async (flow) => {
      const committing = (tx) => insert(tx, 1).then(() => raw(tx, 'commit'))
      const slow = async (tx) => {
        late.push(timedOut.then(() => insert(tx, 3)))
        await insert(tx, 2)
        await timedOut
      }
      await flow.transaction('commit', committing, { retry }).catch(() => {})
      await flow.transaction('slow', slow, { retry, timeoutMs: 200 })
    })

    await order.start(1)
    expect(await codeOf(order.result(1))).toBe('WORKFLOW_TIMEOUT')
    timedOut.resolve()
    await Promise.allSettled(late)
    expect(await ids()).toEqual([])
  })
}
