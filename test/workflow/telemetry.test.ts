import { trace } from '@opentelemetry/api'
import { expect, it } from 'vitest'
import { prometheusText } from '../../src/platform/telemetry/index.ts'
import { inRequest, startSdk } from '../transaction/tracing.ts'
import { Declined, HOUR_MS, MINUTE_MS, memoryDatabase, open, recordWarnings } from './setup.ts'

it("the attempts of a run are spans in its starter's trace, also in another process and after a wait", async () => {
  const exported = startSdk()
  const db = memoryDatabase()
  const starter = (await open(db, { concurrency: 0 })).define('order', () => {})
  const traceId = await inRequest(() => starter.start(1))

  const workflows = await open(db)
  workflows.define('order', async (flow) => {
    await flow.step('reserve', () => trace.getTracer('shop').startSpan('own').end(), { compensate() {} })
    await flow.sleep('pause', MINUTE_MS)
    await flow.transaction('confirm', () => Promise.reject(Declined('no')))
  })
  await inRequest(() => workflows.advance(HOUR_MS))

  const spans = exported.getFinishedSpans().filter((span) => span.spanContext().traceId === traceId)
  const parentOf = (span) =>
    spans.find((each) => each.spanContext().spanId === span.parentSpanContext?.spanId)
  expect(spans.slice(1).map((span) => [parentOf(span).name, span.name, span.status.message])).toEqual([
    ['step reserve', 'own', undefined],
    ['workflow order', 'step reserve', undefined],
    ['request', 'workflow order', undefined],
    ['workflow order', 'transaction confirm', 'no'],
    ['workflow order', 'compensate reserve', undefined],
    ['request', 'workflow order', 'no'],
  ])
})

it('a process that defines nothing reports stuck and overdue runs in its problems, metrics and warnings', async () => {
  const warning = recordWarnings()
  const db = memoryDatabase()
  const worker = await open(db)
  await worker.define('broken', () => null.field).start(1)
  await worker.advance(0)
  await worker.close()
  const orphan = (await open(db, { concurrency: 0 })).define('orphan', () => {})
  for (let id = 0; id < 7; id++) await orphan.start(id)

  const bystander = await open(db)
  await bystander.advance(2 * MINUTE_MS)
  const text = prometheusText(bystander.metrics)
  expect(text).toContain('fenbu_workflow_problem_runs{workflow="broken",version="1",kind="stuck"} 1')
  expect(text).toContain('fenbu_workflow_problem_runs{workflow="orphan",version="1",kind="overdue"} 7')
  expect(bystander.problems).toHaveLength(1 + 1 + 5)
  expect(warning).toHaveBeenCalledWith(expect.stringContaining('7 runs'), { type: 'FenbuWorkflow' })
})

it("the metrics count outcomes, every process knows a schedule's last success, and a failed job is a warning without a logger", async () => {
  const warning = recordWarnings()
  const db = memoryDatabase()
  const ticks = []
  const job = (_, { at }) => ticks.push(at) > 1 && Promise.reject(new Error('no paper'))
  const worker = await open(db)
  worker.schedule('report', '0 * * * *', job, { catchUpMs: 0 })
  await worker.advance(3 * HOUR_MS)
  expect(prometheusText(worker.metrics)).toContain(
    `fenbu_workflow_finished_total{workflow="report",outcome="failed"} ${ticks.length - 1}`,
  )
  expect(warning.mock.lastCall[1].detail).toContain('no paper')

  const restarted = await open(db)
  restarted.schedule('report', '0 * * * *', job, { catchUpMs: 0 })
  await restarted.advance(0)
  expect(prometheusText(restarted.metrics)).toContain(
    `fenbu_schedule_last_success_timestamp_seconds{schedule="report"} ${ticks[0] / 1_000}`,
  )
})
