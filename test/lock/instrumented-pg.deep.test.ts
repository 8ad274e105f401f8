import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/lock/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { failure } from './contract.ts'

it("locks and counters work under OpenTelemetry's instrumentation of pg with SQL comments", async () => {
  const { PgInstrumentation } = await thirdPartyPackage('@opentelemetry/instrumentation-pg')
  const exporter = new InMemorySpanExporter()
  const instrumentation = new PgInstrumentation({ addSqlCommenterCommentToQueries: true })
  instrumentation.setTracerProvider(
    new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }),
  )
  onTestFinished(() => instrumentation.disable())
  const { Client } = await thirdPartyPackage('pg')
  const original = pg.Client
  pg.Client = Client
  onTestFinished(() => {
    pg.Client = original
  })
  const locks = connect((await sharedPostgres()).url)
  onTestFinished(() => locks.close())
  const [first, second] = [await locks.lock('sku'), locks.lock('sku')]
  expect(await failure(locks.lock('sku', { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
  await first.close()
  expect((await second).token.value).toBeGreaterThan(first.token.value)
  expect(await locks.counter('orders').add(1)).not.toEqual(await locks.counter('orders').add(1))
  expect(JSON.stringify(exporter.getFinishedSpans().map(({ attributes }) => attributes))).toContain(
    'fenbu_lock',
  )
})
