import fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { latestTick } from '../../src/workflow/core/index.ts'
import { parseCron } from '../../src/workflow/cron.ts'
import { WorkflowDatabase } from '../../src/workflow/store/database.ts'
import { firstSeed } from '../effort.ts'
import { codeOf, DAY_MS, HOUR_MS, latch, MINUTE_MS, memoryDatabase, open, recordWarnings } from './setup.ts'

/** Workflows whose clock has just passed a time of 1 January 2090 in UTC. */
async function openAt(time, db?, options?) {
  recordWarnings()
  const workflows = await open(db, options)
  await workflows.advance(Date.parse(`2090-01-01T${time}:01Z`) - Date.now())
  return workflows
}

const timeOf = (date) => date.toISOString().slice(11, 16)

/** A database on which the schedule `report` has run its tick of 03:00, and whose process has then ended. */
async function afterFirstTick(cron) {
  const db = memoryDatabase()
  const workflows = await openAt('02:59', db)
  workflows.schedule('report', cron, () => {})
  await workflows.advance(MINUTE_MS)
  await workflows.close()
  return db
}

/** The ticks that the schedule `report` runs at once in a process that starts at `time`. */
async function caughtUp(db, time, cron, options?) {
  const workflows = await openAt(time, db)
  const ticks = []
  workflows.schedule('report', cron, (_, { at }) => ticks.push(timeOf(at)), options)
  await workflows.advance(0)
  return ticks
}

async function triggered(workflows, at) {
  const id = await workflows.handle('report').trigger({ at })
  await workflows.advance(0)
  return id
}

describe('a cron expression', () => {
  it.each([
    [
      'runs a skipped local time once, after the gap',
      '30 2 * * *',
      'Europe/Berlin',
      '03-28T12:00',
      '03-29T01:00 03-30T00:30',
    ],
    [
      'runs a repeated local time only the first time',
      '30 2 * * *',
      'Europe/Berlin',
      '10-24T12:00',
      '10-25T00:30 10-26T01:30',
    ],
    [
      'does so too from within the repeated hour',
      '30 2 * * *',
      'Europe/Berlin',
      '10-25T01:10',
      '10-26T01:30',
    ],
    [
      'does so too for a list of hours',
      '30 1,13 * * *',
      'America/New_York',
      '11-01T00:00',
      '11-01T05:30 11-01T18:30',
    ],
    [
      'keeps an interval through the repeated hour',
      '*/30 * * * *',
      'Europe/Berlin',
      '10-25T00:10',
      '10-25T00:30 10-25T01:00 10-25T01:30',
    ],
    ['runs at a skipped midnight', '0 0 * * *', 'America/Santiago', '09-05T12:00', '09-06T04:00 09-07T03:00'],
    [
      'may be written as in Spring',
      '0 0/5 3 * * ?',
      'Asia/Shanghai',
      '01-01T00:00',
      '01-01T19:00 01-01T19:05',
    ],
    ['may have names and spare white space', ' 0  3\t* * mon-fri\r\n', 'UTC', '01-02T12:00', '01-05T03:00'],
    ['may be a nickname', '@daily', 'UTC', '01-02T12:00', '01-03T00:00'],
    ['may name the last day', '0 0 L * *', 'UTC', '02-02T12:00', '02-28T00:00 03-31T00:00'],
  ])('%s', (_, cron, timeZone, from, expected) => {
    let ms = Date.parse(`2026-${from}Z`)
    const next = parseCron('test', cron, timeZone, ms)
    for (const tick of expected.split(' ')) {
      ms = next(ms)
      expect(new Date(ms)).toEqual(new Date(`2026-${tick}Z`))
    }
  })
})

it('the latest tick of an interval is the one that a scan finds', () => {
  const time = fc.nat(200)
  const property = fc.property(
    fc.array(time, { maxLength: 50, size: 'max' }),
    time,
    time,
    (ticks, afterMs, nowMs) => {
      const sorted = ticks.toSorted((a, b) => a - b)
      const next = (ms) => sorted.find((tick) => tick > ms) ?? Number.POSITIVE_INFINITY
      expect(latestTick(next, afterMs, nowMs)).toBe(
        sorted.findLast((tick) => tick > afterMs && tick <= nowMs),
      )
    },
  )
  fc.assert(property, { seed: firstSeed, numRuns: 1_000 })
})

describe('a schedule', () => {
  it('runs each tick once, however many processes have it', async () => {
    const db = memoryDatabase()
    const ticks = []
    const processes = [await openAt('00:00', db), await openAt('00:00', db), await openAt('00:00', db)]
    for (const each of processes)
      each.schedule('report', '0 3 * * *', (flow) => ticks.push(flow.id), { timeZone: 'Asia/Shanghai' })

    for (const each of [...processes, ...processes.toReversed()]) await each.advance(DAY_MS)
    expect(ticks).toEqual(['2090-01-01T19:00:00.000Z', '2090-01-02T19:00:00.000Z'])
  })

  it.each([
    ['03:45', {}, ['03:20']],
    ['04:45', {}, []],
    ['04:45', { catchUpMs: DAY_MS }, ['03:20']],
    ['03:20', { catchUpMs: 0 }, []],
  ])('that starts at %s with %o catches up on %o', async (time, options, expected) => {
    const cron = '0,10,20 3 * * *'
    expect(await caughtUp(await afterFirstTick(cron), time, cron, options)).toEqual(expected)
  })

  it.each([
    ['is new', 'UTC', undefined, []],
    ['was moved', 'UTC', '0 3 * * *', []],
    ['has gained a time', 'UTC', '0 3 * * *', [], '0,30 3 * * *'],
    ['has another zone', 'Europe/London', '0,30 3 * * *', [], '0,30 3 * * *'],
    ['differs only in white space', 'UTC', ' 0,30  3 * * *', ['03:30'], '0,30 3 * * *'],
  ])(
    'that %s catches up on a tick only if that was due',
    async (_, timeZone, before, expected, cron = '30 3 * * *') => {
      const db = before && (await afterFirstTick(before))
      expect(await caughtUp(db, '04:00', cron, { timeZone })).toEqual(expected)
    },
  )

  it.each([
    ['0,30 3 * * *', ['03:30']],
    ['30 3 * * *', []],
  ])(
    'with the expression %s, catches up on %o after a stored tick without an expression',
    async (cron, expected) => {
      const db = await afterFirstTick('0,30 3 * * *')
      db.exec(`update fenbu_workflow set record = json_remove(record, '$.timetable')`)
      expect(await caughtUp(db, '04:00', cron)).toEqual(expected)
    },
  )

  it('catches up after triggered ticks, also if one was triggered at a whole second', async () => {
    const db = await afterFirstTick('0,30 3 * * *')
    const operator = await openAt('03:10', db)
    const report = operator.define('report', () => {})
    const time = vi.spyOn(WorkflowDatabase.prototype, 'readTime')
    onTestFinished(() => time.mockRestore())
    time.mockResolvedValue(Date.parse('2090-01-01T03:10:01Z'))
    for (const at of [undefined, new Date('2090-01-01T03:05Z')])
      await report.result(await triggered(operator, at))
    time.mockRestore()
    await operator.close()
    expect(await caughtUp(db, '04:00', '0,30 3 * * *')).toEqual(['03:30'])
  })

  it('catches up although its previous tick is older than retentionMs', async () => {
    const db = await afterFirstTick('0 3 1 * *')
    const workflows = await openAt('03:10', db)
    await workflows.advance(31 * DAY_MS)
    const ticks = []
    workflows.schedule('report', '0 3 1 * *', (flow) => ticks.push(flow.id))
    await workflows.advance(0)
    expect(ticks).toEqual(['2090-02-01T03:00:00.000Z'])
  })

  it.each([
    ['skip', ['01:00', '03:00'], 'WORKFLOW_SKIPPED'],
    ['allow', ['01:00', '02:00', '03:00'], 'succeeded'],
  ])('with overlap %s runs %o', async (overlap, expected, second) => {
    const workflows = await openAt('00:59')
    const ticks = []
    const job = async (flow, { at }) => {
      await flow.step('begin', () => ticks.push(timeOf(at)))
      await flow.sleep('work', 90 * MINUTE_MS)
    }
    const report = workflows.schedule('report', '0 * * * *', job, { overlap })
    await workflows.advance(2 * HOUR_MS + 45 * MINUTE_MS)
    expect([ticks, await codeOf(report.result('2090-01-01T02:00:00.000Z'))]).toEqual([expected, second])
  })

  it('continues after any error of a plain job, and ignores what the job returns', async () => {
    const workflows = await openAt('00:10')
    const outcomes = [() => Promise.reject(new TypeError('fetch failed')), () => new Response()]
    const report = workflows.schedule('report', '0 * * * *', () => outcomes.shift()())
    await workflows.advance(2 * HOUR_MS)

    await expect(report.result('2090-01-01T01:00:00.000Z')).rejects.toThrow('fetch failed')
    expect([await codeOf(report.result('2090-01-01T02:00:00.000Z')), workflows.problems]).toEqual([
      'succeeded',
      [],
    ])
  })

  it('is freed from a plain job that hangs by cancelling its tick', async () => {
    const workflows = await openAt('00:10', undefined, { leaseMs: 300 })
    const begun = latch()
    const report = workflows.schedule('report', '0 * * * *', (flow, { at }) => {
      begun.resolve(flow.id)
      return timeOf(at) === '00:10' && latch()
    })

    await report.trigger()
    await report.cancel(await begun)
    await workflows.advance(HOUR_MS)
    expect(await codeOf(report.result('2090-01-01T01:00:00.000Z'))).toBe('succeeded')
  })
})
