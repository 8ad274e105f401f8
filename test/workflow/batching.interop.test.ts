// Group commit and claims ahead. The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { nodeClock } from '../../src/platform/host/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { LENGTH_MAX } from '../../src/workflow/store/table.ts'
import { ClaimsAhead } from '../../src/workflow/worker/claims-ahead.ts'
import { closing, openShop } from '../sql/clients/databases.ts'
import { codeOf, latch, recordLog } from './setup.ts'

const range = (count) => [...Array(count).keys()]
const pairs = (count, input?) => range(count).map((id) => [String(id).padStart(4, '0'), input ?? id])

function spyOn(target, method) {
  const spy = vi.spyOn(target, method)
  onTestFinished(() => spy.mockRestore())
  return spy
}

describe.each(['postgres', 'mysql'])('on %s', (dialect) => {
  async function open(options = {}) {
    const shop = await openShop('driver', dialect)
    const workflows = await closing(openWorkflows(shop.client, options))
    const other = await closing(openWorkflows((await shop.another()).client, { concurrency: 0 }))
    const idsWhere = async (condition) =>
      (await shop.query(`select id from fenbu_workflow where ${condition} order by id`)).map(({ id }) =>
        String(id),
      )
    return { ...shop, workflows, other, idsWhere }
  }

  /** Eight jobs whose last writes share a batch. */
  async function openEight() {
    const opened = await open()
    const ended = latch()
    let begun = 0
    const job = opened.workflows.define('job', (_, input) => ++begun && ended.then(() => input))
    await job.startAll(range(8).map((id) => [id, id]))
    await expect.poll(() => begun).toBe(8)
    return { ...opened, job, ended }
  }

  /** Two slots and a backlog, of which the worker claims 20 ahead. No job ends before `ended`. */
  async function openAhead({ input, options, before, next } = {}) {
    const opened = await open({ concurrency: 2 })
    await opened.other.handle('job').startAll(pairs(30, input))
    await before?.(opened)
    spyOn(ClaimsAhead.prototype, 'allowanceOf').mockReturnValueOnce(20).mockReturnValue(0)
    const [full, ended] = [latch(), latch()]
    onTestFinished(() => ended.resolve())
    const begun = []
    const work = (flow) => {
      if (begun.push(flow.id) === 2) full.resolve()
      return ended.then(() => next?.(flow))
    }
    const claims = spyOn(RunStore.prototype, 'claim')
    const job = opened.workflows.define('job', work, options)
    await full
    const claimed = (await Promise.all(claims.mock.results.map(({ value }) => value))).flat()
    return { ...opened, job, begun, ended, claimed }
  }

  it('a backlog of short jobs shares its commits and claims, within the concurrency', async () => {
    const { workflows, other, idsWhere } = await open({ concurrency: 8 })
    await other.handle('job').startAll(pairs(1_000))
    // A worker claims ahead as many runs as have just ended, which on the real clock depends on the speed of the machine.
    const nowMs = nodeClock.monotonicMs()
    spyOn(nodeClock, 'monotonicMs').mockReturnValue(nowMs)
    const statements = ['commit', 'claim', 'replace'].map((method) => spyOn(RunStore.prototype, method))
    const begun = []
    let [running, most] = [0, 0]
    workflows.define('job', async (flow, input) => {
      most = Math.max(most, ++running)
      await flow.step('only', async () => void begun.push(input))
      running--
    })

    await expect.poll(() => idsWhere(`state <> 'done'`)).toEqual([])
    expect(begun.toSorted((a, b) => a - b)).toEqual(range(1_000))
    expect(most).toBe(8)
    expect(statements.flatMap(({ mock }) => mock.calls).length).toBeLessThan(300)
    expect(statements[0].mock.calls.some(([, claim]) => claim?.ahead > 0)).toBe(true)
  })

  it('a batch leaves out a run that was cancelled, signalled or taken over', async () => {
    recordLog()
    const { job, other, ended, query, idsWhere } = await openEight()
    await other.handle('job').cancel(1)
    await other.handle('job').signal(2, 'late', true)
    await query(`update fenbu_workflow set owner = 'other', stamp = 'other' where id = '3'`)
    ended.resolve()

    expect(await Promise.all([0, 2, 7].map((id) => job.result(id)))).toEqual([0, 2, 7])
    expect(await codeOf(job.result(1))).toBe('WORKFLOW_CANCELLED')
    expect((await job.status(2)).signals).toMatchObject([{ name: 'late' }])
    expect(await idsWhere(`stamp = 'other'`)).toEqual(['3'])
  })

  it('a locked row holds up no other run of its batch', async () => {
    const { job, ended, transaction, idsWhere } = await openEight()
    const commits = spyOn(RunStore.prototype, 'commit')
    await transaction(async (tx) => {
      await tx.query(`select id from fenbu_workflow where name = 'job' and id = '3' for update`)
      ended.resolve()
      await expect.poll(() => idsWhere(`state <> 'done'`)).toEqual(['3'])
      expect((await commits.mock.results[0].value).stamps.size).toBe(7)
    })
    expect(await job.result(3)).toBe(3)
  })

  it('a row that the database refuses fails no other write of its batch', async () => {
    recordLog()
    const { job, ended, query, idsWhere } = await openEight()
    const reads = spyOn(RunStore.prototype, 'read')
    await query(`alter table fenbu_workflow add constraint refusal check (id <> '3' or state <> 'done')`)
    ended.resolve()

    await expect.poll(() => idsWhere(`state <> 'done'`)).toEqual(['3'])
    await expect.poll(() => [...new Set(reads.mock.calls.map(([{ id }]) => id))]).toEqual(['3'])
    await query('alter table fenbu_workflow drop constraint refusal')
    expect(await job.result(3)).toBe(3)
  })

  it('a batch is bounded in bytes, and keeps any id and result', async () => {
    const { workflows } = await open()
    const commits = spyOn(RunStore.prototype, 'commit')
    const ended = latch()
    const ids = range(12).map((id) => `${id}\n'\\"键 $1`)
    let begun = 0
    const job = workflows.define('job', ({ id }) => ++begun && ended.then(() => id.repeat(8_000)))
    await job.startAll(ids.map((id) => [id]))
    await expect.poll(() => begun).toBe(12)
    ended.resolve()

    for (const id of ids) await job.result(id)
    for (const id of ids) expect((await job.status(id)).result).toBe(id.repeat(8_000))
    const lengths = commits.mock.calls.map(([{ updates }]) =>
      updates.slice(0, -1).reduce((sum, { columns }) => sum + columns.record.length, 0),
    )
    expect(lengths.length).toBeGreaterThan(1)
    expect(Math.max(...lengths)).toBeLessThan(LENGTH_MAX)
  })

  it('concurrent starts find their duplicates, and an uncommitted one holds up no other', async () => {
    const { workflows, other, transaction } = await open()
    const job = workflows.define('job', (_, input) => input)
    const codes = await Promise.all(
      [job.start(1, 1), job.start(1, 2), job.start(2, 2), job.start(2, 2)].map(codeOf),
    )
    expect(codes.toSorted()).toEqual(['WORKFLOW_ID_REUSED', 'succeeded', 'succeeded', 'succeeded'])

    let repeat: unknown
    await transaction(async (tx) => {
      await other.handle('job').start(3, 3, { tx })
      repeat = job.start(3, 3)
      await Promise.all([job.start(4, 4), job.start(5, 5)])
      expect(await job.result(5)).toBe(5)
    })
    await repeat
    expect(await job.result(3)).toBe(3)
  })

  it('runs that were claimed ahead return to the front of their queue when the jobs turn long', async () => {
    const { claimed, idsWhere, begun, ended, job } = await openAhead()
    expect(claimed).toHaveLength(22)
    await expect.poll(() => idsWhere('owner is not null')).toEqual(begun)
    expect(await idsWhere('takeovers > 0')).toEqual([])
    expect(await idsWhere(`owner is null and due_ms <= ${+(await job.status('0029')).dueAt}`)).toHaveLength(
      28,
    )
    ended.resolve()
    await expect.poll(() => idsWhere(`state <> 'done'`)).toEqual([])
    expect(begun).toHaveLength(30)
  })

  it('jobs that were claimed ahead and only compute let the event loop continue', async () => {
    let nowMs = nodeClock.monotonicMs()
    const monotonicMs = spyOn(nodeClock, 'monotonicMs').mockImplementation(() => nowMs)
    const { begun, ended } = await openAhead({ next: () => (nowMs += 5) })
    ended.resolve()
    await setImmediate()
    monotonicMs.mockRestore()

    expect(begun.length).toBeGreaterThan(2)
    expect(begun.length).toBeLessThan(12)
  })

  it('close returns the runs that were claimed ahead, with their signals', async () => {
    const { workflows, other, idsWhere, begun, ended, job } = await openAhead()
    await other.handle('job').signal('0005', 'early', true)
    await Promise.all([workflows.close(), ended.resolve()])
    expect([begun.length, await idsWhere('owner is not null')]).toEqual([2, []])
    expect(await job.status('0005')).toMatchObject({ state: 'queued', signals: [{ name: 'early' }] })
  })

  it('a run that its worker has cancelled while it was claimed ahead does not begin', async () => {
    const { job, begun, ended } = await openAhead()
    await job.cancel('0005')
    ended.resolve()
    expect(await codeOf(job.result('0005'))).toBe('WORKFLOW_CANCELLED')
    expect(begun).not.toContain('0005')
  })

  it('a run that another process has cancelled while it was claimed ahead begins no step', async () => {
    const steps = []
    const { job, other, ended } = await openAhead({
      next: (flow) => flow.step('only', () => steps.push(flow.id)),
    })
    await other.handle('job').cancel('0005')
    ended.resolve()
    expect(await codeOf(job.result('0005'))).toBe('WORKFLOW_CANCELLED')
    await job.result('0006')
    expect(steps).not.toContain('0005')
  })

  it.each([
    ['is large', { input: 'x'.repeat(10_000) }],
    [
      'has lost its worker',
      { before: ({ query }) => query(`update fenbu_workflow set owner = 'dead', due_ms = 1`) },
    ],
    ['has a limit on its concurrency', { options: { concurrency: 5 } }],
    ['has a limit on its key', { options: { perKey: { key: (id) => id, limit: 1 } } }],
  ])('no run is claimed ahead that %s', async (_, setting) => {
    recordLog()
    expect((await openAhead(setting)).claimed).toHaveLength(2)
  })
})
