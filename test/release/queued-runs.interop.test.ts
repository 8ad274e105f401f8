import { describe, expect, it } from 'vitest'
import { defineWorkflow } from '../../src/workflow/index.ts'
import { codeOf, HOUR_MS, MINUTE_MS, recordWarnings } from '../workflow/setup.ts'
import {
  bookingContract,
  defineExport,
  defineMail,
  definePayment,
  definePurchase,
  defineQuery,
  defineRender,
  HOURLY,
} from './queued-runs.js'
import { dumpsOf } from './restored-engine.ts'
import { workflowsWith } from './restored-workflows.ts'
import { FAR_FUTURE_MS } from './stored-state.js'

const tickAt = (hours) => new Date(FAR_FUTURE_MS + hours * HOUR_MS).toISOString()

describe.each(dumpsOf('queued-runs'))('the runs that %s has queued in %s', (_, engine, { dump }) => {
  async function restored(options?) {
    recordWarnings()
    const workflows = await workflowsWith(engine, dump, options)
    // The writer's clock has run on for a few seconds.
    await workflows.advance(10_000)
    return workflows
  }

  it('begin by their priorities and after their delays', async () => {
    const workflows = await restored({ concurrency: 1 })
    const begun = []
    const job = workflows.define('job', (flow) => void begun.push(flow.id))
    await workflows.advance(MINUTE_MS)
    expect(begun).toEqual(['high', 'second', 'third', 'low'])
    expect(await job.status('delayed high')).toMatchObject({
      state: 'waiting',
      priority: 5,
      delayedUntil: expect.any(Date),
    })

    await workflows.advance(20 * MINUTE_MS)
    expect(begun.slice(4)).toEqual(['delayed high'])
    await workflows.advance(20 * MINUTE_MS)
    expect(begun.slice(5)).toEqual(['delayed'])
  })

  it('take the place of their key in the order of their starts, and the permits of a rate by their priorities', async () => {
    const workflows = await restored()
    const sent = []
    const exports = defineExport(workflows)
    const mail = defineMail(workflows, sent)
    await workflows.advance(MINUTE_MS)

    const ids = ['first', 'z', 'y', 'urgent']
    for (const [at, holder] of ids.entries()) {
      const statuses = await Promise.all(ids.slice(at).map((id) => exports.status(id)))
      expect(statuses.map(({ key, waitsFor }) => [key, waitsFor])).toEqual(
        ids.slice(at).map((id) => ['账户', id === holder ? undefined : 'perKey']),
      )
      await exports.signal(holder, 'end', true)
      await workflows.advance(MINUTE_MS)
    }

    expect([sent, (await mail.status('urgent')).waitsFor]).toEqual([[], 'perSecond'])
    await workflows.advance(HOUR_MS)
    expect(sent).toEqual(['urgent', 'z', 'y'])
  })

  it('are taken over after the lease of a killed worker, and claimed at once if it has only admitted them', async () => {
    const workflows = await restored()
    const rendered = []
    defineRender(workflows, (id) => void rendered.push(id))
    await workflows.advance(1_000)
    expect(rendered).toEqual(['admitted'])
    await workflows.advance(MINUTE_MS)
    expect(rendered).toEqual(['admitted', 'running'])
  })

  it('keep their deadlines, and get each onAbort that is owed', async () => {
    const workflows = await restored()
    const aborted = new Set()
    const purchase = definePurchase(workflows, 'purchase', aborted)
    const reservation = definePurchase(workflows, 'reservation', aborted)
    await workflows.advance(MINUTE_MS)
    expect([...aborted]).toEqual(['expired'])
    expect(await reservation.status('expired')).toMatchObject({ state: 'cancelled', isExpired: true })
    expect(await purchase.status('declined')).toMatchObject({ state: 'failed', onAbort: 'done' })
    expect((await purchase.status('unpaid')).deadline).toEqual(new Date(FAR_FUTURE_MS + HOUR_MS / 2))

    await workflows.advance(HOUR_MS)
    expect([...aborted]).toEqual(['expired', 'unpaid'])
    await purchase.signal('cleared', 'shipped', 'parcel 7')
    expect(await purchase.result('cleared')).toBe('parcel 7')
  })

  it('keep their errors, and continue their retries and compensations', async () => {
    const workflows = await restored()
    const stored = workflows.handle('payment')
    await expect(stored.result('declared')).rejects.toMatchObject({
      code: 'SHOP_NO_ORDER',
      httpStatus: 404,
      data: { id: 7 },
    })
    expect(await stored.status('stuck')).toMatchObject({
      state: 'stuck',
      problem: { code: 'WORKFLOW_RETRIES_EXHAUSTED' },
    })
    expect(await stored.status('retrying')).toMatchObject({
      state: 'waiting',
      operations: [{ name: 'charge', failures: 1, error: { message: 'the bank is down' } }],
    })
    expect(await stored.status('compensating')).toMatchObject({
      state: 'stuck',
      problem: { code: 'WORKFLOW_COMPENSATION_FAILED' },
    })

    const released = []
    const release = (seat) => void released.push(seat)
    const payment = definePayment(workflows, { find: () => 'found', charge: () => 'charged', release })
    await payment.signal('caught', 'seen', true)
    await workflows.advance(HOUR_MS)
    expect(await payment.result('caught')).toEqual(['SHOP_NO_ORDER', 404])
    for (const id of ['retrying', 'stuck']) expect(await payment.result(id)).toBe('charged')
    await expect(payment.result('compensating')).rejects.toThrow('sold out')
    expect(released).toEqual(['seat 7'])
  })

  it('replay nested results of postgres-js, and match the repeats of an input and a signal by their digests', async () => {
    const workflows = await restored()
    const query = defineQuery(workflows, () => expect.unreachable())
    await query.signal(1, 'read', true)
    expect(await query.result(1)).toEqual([
      { rows: [{ id: 7 }], count: 1, command: 'SELECT' },
      { rows: [], count: 3, command: 'UPDATE' },
    ])

    const booking = workflows.handle(bookingContract(defineWorkflow))
    await booking.start(1, { seat: 'A7' })
    await booking.signal(1, 'paid', { seat: 'A7' })
    expect((await booking.status(1)).signals).toHaveLength(1)
    expect(await codeOf(booking.start(1, { seat: 'A8' }))).toBe('WORKFLOW_ID_REUSED')
  })

  it('include ticks: an unchanged schedule catches up, a moved one does not, and an unfinished tick blocks the next', async () => {
    const workflows = await restored()
    await workflows.advance(HOUR_MS + MINUTE_MS)
    const [cron, zone] = HOURLY
    const report = workflows.schedule('report', cron, () => {}, zone)
    // This zone has the same ticks, so only the stored zone shows the change.
    const moved = workflows.schedule('moved', cron, () => {}, { timeZone: 'UTC' })
    const audit = workflows.schedule('audit', cron, (flow) => flow.waitFor('end'), zone)
    await workflows.advance(MINUTE_MS)

    const statesOf = (job) =>
      Promise.all([-1, 0, 1].map(async (hours) => (await job.status(tickAt(hours)))?.state))
    expect(await statesOf(report)).toEqual(['completed', 'completed', 'completed'])
    expect(await statesOf(moved)).toEqual(['completed', 'completed', undefined])
    expect(await statesOf(audit)).toEqual(['waiting', 'skipped', 'skipped'])
  })
})
