// Lets a release write outbox events and the outcomes of remote branches. Part of write-fixtures.js.
import { setTimeout as sleep } from 'node:timers/promises'
import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base'
import { openClient } from '../sql/clients/clients.mjs'
import { openSql, runSql } from './engine-dump.js'
import { importFrom, importModule } from './released-build.js'
import { eventDestinations } from './stored-state.js'

/** Leaves waiting events of each form. Each event is a text that names its form. */
export async function writeEvents(release, url) {
  trace.setGlobalTracerProvider(new BasicTracerProvider())
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  const { openOutbox } = await importFrom(release, 'fenbu/transaction')
  const { client, transaction, close } = openClient('driver', url)

  // A relay leases these and fails to publish them.
  const down = { name: 'placed', publish: () => Promise.reject(new Error('the broker is down')) }
  const orderedDown = { ...down, name: 'steps', ordered: true }
  const failing = await openOutbox(client, { topics: [down, orderedDown] })
  await transaction(async (tx) => {
    await failing.publish(tx, down, 'failed')
    for (const event of ['failed step', 'leased step'])
      await failing.publish(tx, orderedDown, event, { key: '订单-1' })
  })
  while ((await runSql(url, 'select 1 from fenbu_outbox_failure')).length < 2) await sleep(10)
  await failing.close()

  // A closed outbox still stores events.
  const app = await (await importFrom(release, 'fenbu')).connect('embedded:')
  const destinations = eventDestinations(app)
  const { placed, steps, routed, jobs, orderedJobs } = destinations
  const outbox = await openOutbox(client, { topics: Object.values(destinations) })
  await outbox.close()
  const headers = { tenant: '租户' }
  await transaction(async (tx) => {
    await outbox.publish(tx, placed, 'plain 键盘')
    await outbox.publish(tx, placed, 'headers', { headers })
    await outbox.publish(tx, placed, 'delayed', { delayMs: 86_400_000 })
    await outbox.publish(tx, steps, 'step with headers', { key: '订单-1', headers })
    await outbox.publish(tx, steps, 'step', { key: '订单-1' })
    await outbox.publish(tx, routed, 'routed')
    await outbox.publish(tx, routed, 'routed with headers', { headers })
    await outbox.publish(tx, jobs, 'job')
    await outbox.publish(tx, jobs, 'job with headers', { headers })
    await outbox.publish(tx, orderedJobs, 'ordered job', { key: '订单-1' })
  })
  const traceId = await trace.getTracer('shop').startActiveSpan('request', async (span) => {
    await transaction(async (tx) => {
      await outbox.publish(tx, placed, 'traced')
      await outbox.publish(tx, steps, 'traced step', { key: '订单-1' })
    })
    span.end()
    return span.spanContext().traceId
  })

  await Promise.all([app.close(), close()])
  for (const api of [trace, context, propagation]) api.disable()
  const rows = await runSql(
    url,
    'select message_id, event from fenbu_outbox union all select message_id, event from fenbu_event',
  )
  return { traceId, ids: Object.fromEntries(rows.map((row) => [JSON.parse(row.event), `${row.message_id}`])) }
}

/** The rows of `fenbu_part` for the callers `c/1/1`, which has committed, and `c/1/2`, which has rolled back. */
export async function writeRemoteBranches(release, url) {
  const { openSqlite } = await importFrom(release, 'fenbu/transaction')
  const { remoteBranchName } = await importModule(release, 'transaction/remote/protocol.js')
  const depot = url.startsWith('sqlite:') ? await openSqlite(url) : openSql(url).client
  const server = await (await importFrom(release, 'fenbu/testing')).startServer()
  const app = await (await importFrom(release, 'fenbu')).connect(server.url, {
    registry: { cacheFolder: false },
    transactions: { log: server.url, databases: { depot } },
  })
  await app.provide('stock', app.transactions.participant(depot, { async take() {} }))

  const stock = app.service('stock', { timeoutMs: 60_000 })
  for (const [gid, outcome] of Object.entries({ 'c/1/1': 'committed', 'c/1/2': 'rolled back' })) {
    await stock.with({ metadata: { 'fenbu-part': remoteBranchName(gid, 'secret') } }).take()
    await stock.fenbuPart(outcome, gid, 'secret')
  }
  await app.close()
  await Promise.all([server.close(), depot.close?.() ?? depot.end()])
}
