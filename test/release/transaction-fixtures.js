// Lets a release write outbox events, the rows of an inbox, and the outcomes of remote branches. Part of write-fixtures.js.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base'
import { openClient } from '../sql/clients/clients.mjs'
import { dumpSql, openSql, runSql } from './engine-dump.js'
import { importFrom, importModule } from './released-build.js'
import { eventDestinations, inboxCalls } from './stored-state.js'

/** Leaves waiting events of each form. Each event is a text that names its form. */
export async function writeEvents(release, url) {
  trace.setGlobalTracerProvider(new BasicTracerProvider())
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  const { openOutbox } = await importFrom(release, 'fenbu/transaction')
  const { client, transaction, close } = openClient('driver', url)
  const app = await (await importFrom(release, 'fenbu')).connect('embedded:')
  const destinations = eventDestinations(app)
  const { placed, steps, routed, jobs, orderedJobs } = destinations

  // A relay leases these and fails to publish them.
  for (const topic of [placed, steps])
    mock.method(topic, 'publish', () => Promise.reject(new Error('the broker is down')))
  const failing = await openOutbox(client, { topics: [placed, steps] })
  await transaction(async (tx) => {
    await failing.publish(tx, placed, 'failed')
    for (const event of ['failed step', 'leased step'])
      await failing.publish(tx, steps, event, { key: '订单-1' })
  })
  while ((await runSql(url, 'select 1 from fenbu_event where attempts > 0')).length < 2) await sleep(10)
  await failing.close()

  const outbox = await openOutbox(client, { topics: Object.values(destinations), relay: false })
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

  await Promise.all([outbox.close(), app.close()])
  await close()
  for (const api of [trace, context, propagation]) api.disable()
  return { traceId, ids: await eventIds(url) }
}

/**
 * Leaves the events of two services with topics of the same names, as the relay of `shop` does if it is killed while it publishes.
 * It holds the leases of all its events except the last one, which was stored later.
 */
export async function writeLeasedEvents(release, url) {
  const { openOutbox } = await importFrom(release, 'fenbu/transaction')
  const { client, transaction, close } = openClient('driver', url)
  let finish
  const finished = new Promise((resolve) => (finish = resolve))
  const publish = mock.fn(() => finished)
  const topics = [
    { name: 'placed', publish },
    { name: 'steps', ordered: true, publish },
  ]
  const [placed, steps] = topics

  const shop = await openOutbox(client, { topics, service: 'shop', relay: false })
  const billing = await openOutbox(client, { topics, service: 'billing', relay: false })
  await transaction(async (tx) => {
    await billing.publish(tx, placed, 'of billing')
    await shop.publish(tx, placed, 'leased')
    for (const event of ['first step', 'second step']) await shop.publish(tx, steps, event, { key: '订单-1' })
  })
  const relay = await openOutbox(client, { topics, service: 'shop' })
  while (publish.mock.callCount() < 2) await sleep(10)
  await transaction((tx) => shop.publish(tx, steps, 'later step', { key: '订单-1' }))
  const written = { ids: await eventIds(url), dump: dumpSql(url) }

  finish()
  await Promise.all([relay, shop, billing].map((outbox) => outbox.close()))
  await close()
  return written
}

/** The message id of each stored event, by the event. */
async function eventIds(url) {
  const rows = await runSql(url, 'select message_id, event from fenbu_event')
  return Object.fromEntries(rows.map((row) => [JSON.parse(row.event), `${row.message_id}`]))
}

/** Leaves the rows of one call of each function of `inboxCalls`. */
export async function writeInbox(release, url) {
  const fenbu = {
    ...(await importFrom(release, 'fenbu/transaction')),
    ...(await importFrom(release, 'fenbu')),
  }
  const { client, transaction, close } = openClient('driver', url)
  const work = mock.fn(async () => new Map([['键盘', 2n]]))
  const { calls, close: closeInbox } = await inboxCalls(fenbu, { client, transaction }, work)
  for (const call of Object.values(calls)) await call('first')
  assert.equal(work.mock.callCount(), Object.keys(calls).length)
  await closeInbox()
  await close()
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
