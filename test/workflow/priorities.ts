import { expect, it } from 'vitest'
import { codeOf, HOUR_MS, latch, MINUTE_MS } from './setup.ts'

const ONE_AT_A_TIME = { concurrency: 1 }
const perKey = { key: (id) => id[0], limit: 1 }

/** The rules of `priority`, `delayMs` and `at`. `openDatabase` resolves with a function that opens a process on a new database. `aheadMax` is the most runs that a worker holds without a slot. */
export function itOrdersRuns(openDatabase, aheadMax: number): void {
  /** A worker with one slot, whose run `gate` keeps that slot until `open` is called. */
  async function blockedWorker(options = {}, run = (_flow, _id) => {}) {
    const openProcess = await openDatabase()
    const workflows = await openProcess(ONE_AT_A_TIME)
    const begun: string[] = []
    const blocking = latch()
    const gate = latch()
    const job = workflows.define(
      'job',
      async (flow, id) => {
        if (id !== 'gate') return flow.step('note', () => void begun.push(id)).then(() => run(flow, id))
        blocking.resolve()
        await gate
      },
      options,
    )
    await job.start('gate', 'gate')
    await blocking
    const start = (id, given = {}) => job.start(id, id, given)
    const open = (ms = 0) => Promise.all([workflows.advance(ms), gate.resolve()])
    return { workflows, job, begun, start, open, openProcess }
  }

  /** Like `blockedWorker`, but the worker begins only at `open`. One admission then takes all runs, which a busy worker does not ensure. */
  async function laterWorker(options) {
    const workflows = await (await openDatabase())(ONE_AT_A_TIME)
    const begun: string[] = []
    const job = workflows.handle('job')
    const start = (id, given = {}) => job.start(id, id, given)
    function open(ms = 0) {
      workflows.define('job', (flow, id) => flow.step('note', () => void begun.push(id)), options)
      return workflows.advance(ms)
    }
    return { job, begun, start, open }
  }

  it.each([
    ['no limit', {}],
    ['concurrency', { concurrency: 1 }],
    ['perSecond', { perSecond: 100 }],
    ['perKey', { perKey }],
    ['both limits', { perKey, perSecond: 100 }],
  ])('with %s, a higher priority begins first, and equal ones keep their order', async (_, options) => {
    const isAdmitted = 'perKey' in options || 'perSecond' in options
    const { job, begun, start, open } = await (isAdmitted ? laterWorker : blockedWorker)(options)
    await start('a', { priority: -10 })
    await start('b')
    await job.startAll(
      ['c', 'd'].map((id) => [id, id]),
      { priority: 1 },
    )
    await start('e', { priority: 10 })
    await start('f', { priority: -1 })
    await start('h', { priority: 0 })
    await start('e', { priority: -5 })

    await open(1_000)
    expect(begun.join('')).toBe('ecdbhfa')
    expect([(await job.status('e')).priority, (await job.status('h')).priority]).toEqual([10, undefined])
  })

  it('with perKey, a priority chooses among the first runs of the keys, and overtakes none of its own key', async () => {
    const { begun, start, open } = await laterWorker({ perKey })
    await start('a1')
    await start('a2', { priority: 10 })
    await start('b1', { priority: 5 })
    await start('b2', { priority: -1 })
    await start('b3', { priority: 9 })
    await start('c1', { priority: 1 })

    await open()
    expect(begun.slice(0, 3)).toEqual(['b1', 'c1', 'a1'])
    expect(begun.filter((id) => id[0] === 'a')).toEqual(['a1', 'a2'])
    expect(begun.filter((id) => id[0] === 'b')).toEqual(['b1', 'b2', 'b3'])
  })

  it.each([
    ['no limit', {}],
    ['perKey', { perKey }],
  ])('with %s, a run keeps its priority after a sleep', async (_, options) => {
    const later: string[] = []
    const { workflows, start, open } = await blockedWorker(options, async (flow, id) => {
      await flow.sleep('nap', MINUTE_MS)
      await flow.step('later', () => void later.push(id))
    })
    for (const [id, priority] of [
      ['a', -1],
      ['b', 0],
      ['c', 3],
    ])
      await start(id, { priority })

    // The clock stands still during `advance`, so all three are due again at the same time.
    await open()
    await workflows.advance(2 * MINUTE_MS)
    expect(later).toEqual(['c', 'b', 'a'])
  })

  it('a start does not claim its own run ahead of a backlog of a higher priority', async () => {
    const openProcess = await openDatabase()
    const starter = await openProcess({ concurrency: 0 })
    await starter.handle('job').start('stored', undefined, { priority: 1 })
    const workflows = await openProcess(ONE_AT_A_TIME)
    const begun: string[] = []
    const job = workflows.define('job', (flow) => void begun.push(flow.id))

    await job.start('first')
    await workflows.advance(1_000)
    await job.startAll([['urgent']], { priority: 1 })
    await job.start('second')
    await workflows.advance(0)
    expect(begun).toEqual(['stored', 'first', 'urgent', 'second'])
  })

  it('an urgent run passes a backlog of short runs, apart from those that are claimed ahead', async () => {
    const workflows = await (await openDatabase())({ concurrency: 2 })
    const begun: string[] = []
    let startedAt = 0
    const job = workflows.define('job', async (flow) => {
      if (begun.push(flow.id) !== 20) return
      await job.start('urgent', undefined, { priority: 1 })
      startedAt = begun.length
    })
    await job.startAll(Array.from({ length: aheadMax + 100 }, (_, index) => [index]))
    await workflows.advance(0)
    expect(begun).toHaveLength(aheadMax + 101)
    expect(begun.indexOf('urgent') - startedAt).toBeLessThanOrEqual(aheadMax + 4)
  })

  it.each([
    ['no limit', {}],
    ['perSecond', { perSecond: 100 }],
    ['perKey', { perKey }],
  ])('with %s, a delayed run begins when it is due, and holds up no other', async (_, options) => {
    const { workflows, job, begun, start, open } = await blockedWorker(options)
    const later = Array.from({ length: 200 }, (_, index) => `a${1_000 - index}`)
    await job.startAll(
      later.map((id) => [id, id]),
      { delayMs: 2 * HOUR_MS, priority: 10 },
    )
    await start('a-delayed', { delayMs: HOUR_MS })
    await start('a-now')
    await start('a-past', { at: new Date(0) })
    await start('a-delayed', { delayMs: 0 })

    await open(HOUR_MS - MINUTE_MS)
    expect(begun).toEqual(['a-now', 'a-past'])
    const { state, delayedUntil, dueAt, startedAt } = await job.status('a-delayed')
    expect([state, delayedUntil - startedAt, dueAt]).toEqual(['waiting', HOUR_MS, delayedUntil])
    expect(await job.counts()).toEqual({ queued: 0, running: 0, waiting: 201, compensating: 0, stuck: 0 })

    await workflows.advance(2 * MINUTE_MS)
    expect([begun.slice(2), workflows.problems]).toEqual([['a-delayed'], []])
  })

  it('a delayed run joins its key when it is due, and those of one startAll keep their order', async () => {
    const { workflows, job, begun, start, open } = await blockedWorker({ perKey }, (flow, id) =>
      id === 'a-holder' ? flow.waitFor('end') : undefined,
    )
    await start('a-holder')
    await job.startAll(
      ['a-z', 'a-y'].map((id) => [id, id]),
      { delayMs: HOUR_MS },
    )
    await open(MINUTE_MS)
    await start('a-before')
    await workflows.advance(HOUR_MS)
    await start('a-after')
    await job.signal('a-holder', 'end', true)
    await workflows.advance(0)
    expect(begun).toEqual(['a-holder', 'a-before', 'a-z', 'a-y', 'a-after'])
  })

  it.each([
    ['no limit', {}],
    ['perKey', { perKey }],
  ])(
    'with %s, a signal waits for the delay, and a cancellation and a deadline do not',
    async (_, options) => {
      const { workflows, job, begun, start, open } = await blockedWorker(options, (flow) =>
        flow.waitFor('go'),
      )
      const delayed = { delayMs: HOUR_MS, priority: 2 }
      await start('signalled', delayed)
      await start('cancelled', delayed)
      await start('expired', { ...delayed, deadline: new Date(Date.now() + MINUTE_MS) })
      await job.signal('signalled', 'go', 'went')
      await job.cancel('cancelled')

      await open(2 * MINUTE_MS)
      expect(await codeOf(job.result('cancelled'))).toBe('WORKFLOW_CANCELLED')
      expect(await job.status('expired')).toMatchObject({ state: 'cancelled', isExpired: true })
      expect(begun).toEqual([])
      await workflows.advance(HOUR_MS)
      expect(await job.result('signalled')).toBe('went')
    },
  )
}
