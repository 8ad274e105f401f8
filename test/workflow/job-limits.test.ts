// The time limit of a scheduled job, and the checks of schedules.
import { once } from 'node:events'
import { expect, it, vi } from 'vitest'
import { codeOf, DAY_MS, HOUR_MS, latch, open, recordWarnings } from './setup.ts'

const RARELY = '0 0 29 2 *'
const textsOf = (warnings) => warnings.mock.calls.map(([text]) => String(text))

it.each([
  ['hangs', () => latch()],
  ['throws at the signal', (signal) => once(signal, 'abort').then(() => signal.throwIfAborted())],
  ['returns at the signal', (signal) => once(signal, 'abort')],
])('a job that %s fails at its timeoutMs, and is not repeated', async (_, work) => {
  recordWarnings()
  const workflows = await open(undefined, { leaseMs: DAY_MS })
  const signals = []
  const run = ({ signal }) => signals.push(signal) && work(signal)
  const job = workflows.schedule('report', RARELY, run, { timeoutMs: 200 })

  expect(await codeOf(job.result(await job.trigger()))).toBe('WORKFLOW_TIMEOUT')
  expect(signals[0].reason.code).toBe('WORKFLOW_TIMEOUT')
  await workflows.advance(1)
  expect(workflows.problems).toEqual([expect.stringContaining('has passed its timeoutMs of 200')])

  await workflows.close()
  expect(signals).toHaveLength(1)
})

it.each(['step', 'transaction'])(
  'a job that times out in a %s is compensated, and begins no further one',
  async (kind) => {
    recordWarnings()
    const workflows = await open()
    const [undo, next] = [vi.fn(), vi.fn()]
    const run = async (flow) => {
      const { signal } = flow
      await flow.step('reserve', () => {}, { compensate: undo })
      await flow[kind]('export', async () => {
        if (!signal.aborted) await once(signal, 'abort')
        signal.throwIfAborted()
      })
      await flow.step('publish', next)
    }
    const job = workflows.schedule('report', RARELY, run, { timeoutMs: 1_000 })

    expect(await codeOf(job.result(await job.trigger()))).toBe('WORKFLOW_TIMEOUT')
    expect([undo.mock.calls.length, next.mock.calls.length]).toEqual([1, 0])
  },
)

it('the time limit aborts the signal of an interruptible step that has a longer one, and the step is not retried', async () => {
  recordWarnings()
  const workflows = await open()
  const action = vi.fn(({ signal }) => once(signal, 'abort'))
  const run = (flow) =>
    flow.step('export', action, { interruptible: true, timeoutMs: HOUR_MS, retry: { exhausted: 'stuck' } })
  const job = workflows.schedule('report', RARELY, run, { timeoutMs: 1_000 })

  expect(await codeOf(job.result(await job.trigger()))).toBe('WORKFLOW_TIMEOUT')
  expect(action.mock.calls.map(([{ signal }]) => signal.reason.code)).toEqual(['WORKFLOW_TIMEOUT'])
})

it('the time limit does not count a sleep', async () => {
  const workflows = await open()
  const job = workflows.schedule('report', RARELY, (flow) => flow.sleep('day', DAY_MS), {
    timeoutMs: HOUR_MS,
  })
  const id = await job.trigger()
  await workflows.advance(2 * DAY_MS)
  expect((await job.status(id)).state).toBe('completed')
})

it('a job that has made three ticks be skipped causes one warning', async () => {
  const warnings = recordWarnings()
  const workflows = await open()
  await workflows.advance(Date.parse('2090-01-01T00:30:00Z') - Date.now())
  workflows.schedule('hourly export', '0 * * * *', (flow) => flow.waitFor('never'), { catchUpMs: 0 })

  await workflows.advance(3 * HOUR_MS)
  expect(textsOf(warnings)).toEqual([])
  await workflows.advance(4 * HOUR_MS)
  expect(textsOf(warnings)).toEqual([
    expect.stringMatching(/"2090-01-01T01:00:00.000Z" of "hourly export" is still unfinished.*timeoutMs/),
  ])
})

it('a time zone abbreviation is refused with the zone that it would mean', async () => {
  const workflows = await open()
  const schedule = (timeZone) => () => workflows.schedule(timeZone, RARELY, () => {}, { timeZone })
  expect(schedule('BST')).toThrow(/timeZone is "BST".*would be Asia\/Dhaka/)
  expect(schedule('cst')).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
  for (const timeZone of ['UTC', 'GMT', 'PRC', 'CET', 'Europe/London'])
    expect(schedule(timeZone)).not.toThrow()
})

it.each([{ timeoutMs: 0 }, { perSecond: 1 }])('schedule refuses %j', async (options) => {
  const workflows = await open()
  expect(() => workflows.schedule('report', RARELY, () => {}, options)).toThrow(Object.keys(options)[0])
})
