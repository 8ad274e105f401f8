// The checks of the day. They use SQL and amqplib, and no code of fenbu. Each returns the problems that it finds.
import { existsSync, readFileSync } from 'node:fs'
import { SpanKind } from '@opentelemetry/api'
import { thirdPartyPackage } from '../interop/third-party.ts'
import type { Day } from './day.ts'
import { bulkProblems, overlapProblems } from './hosted/checks.ts'
import { STOCK } from './visits.ts'
import { paymentProblems, scheduleProblems } from './workflow-checks.ts'

/** The trace and the span that the client of the traced order names as its parent. */
export const TRACE = { traceId: '4bf92f3577b34da6a3ce929d0e0e4737', spanId: '00f067aa0ba902b8' }

/** The spans of an order, each with the index of one that must be its ancestor. */
const ORDER_SPANS = [
  { what: 'the HTTP request', kind: SpanKind.SERVER, name: 'POST' },
  { what: "the saga's call", kind: SpanKind.CLIENT, name: 'stock/take', below: 0 },
  { what: "the saga's step", kind: SpanKind.SERVER, name: 'stock/take', below: 1 },
  { what: "the workflow's transaction", kind: SpanKind.INTERNAL, name: 'transaction confirm', below: 0 },
  { what: "the outbox's relay", kind: SpanKind.PRODUCER, name: 'order.paid', below: 3 },
  { what: 'the consumer', kind: SpanKind.CONSUMER, name: 'order.paid', below: 0 },
  { what: 'the job', kind: SpanKind.CONSUMER, name: 'bookings', below: 5 },
]

/** The tables and views in which unfinished work waits, by database. */
const BACKLOGS = {
  log: ['fenbu_saga', 'fenbu_decision', 'pg_prepared_xacts'],
  orders: ['fenbu_event'],
}
const QUEUES = ['order.paid:delivery', 'bookings']

export async function allProblems(day: Day): Promise<string[]> {
  const orders = await day.engines.sql('orders', 'select * from orders')
  const paid = orders.filter(({ status }) => status === 'paid')
  return [
    ...requestProblems(day),
    ...orderProblems(day, orders),
    ...(await paymentProblems(day, orders)),
    ...(await scheduleProblems(day)),
    ...(await stockProblems(day, paid)),
    ...(await deliveryProblems(day, paid)),
    ...(await backlogProblems(day)),
    ...(await queueProblems(day)),
    ...traceProblems(day),
    ...(day.engines.hosting === 'hosted' ? [...overlapProblems(day), ...(await bulkProblems(day))] : []),
  ]
}

/** No request fails unless something has failed, no answer is wrong, and no worker crashes. Waiting cures none of these. */
export function requestProblems({ journal, deployment }: Day): string[] {
  const unexcused = journal.failures.filter(({ period }) => !period.mayFailRequests)
  return [
    ...unexcused.map(({ period, description }) => `a request failed during ${period.name}: ${description}`),
    ...journal.wrongAnswers.map((description) => `a wrong answer: ${description}`),
    ...deployment.crashes.map((description) => `a crash: ${description}`),
  ]
}

/** Every acknowledged order exists, no customer has two, and only a customer who left early has an unacknowledged one. */
function orderProblems({ journal }: Day, orders): string[] {
  const problems: string[] = []
  const stored = new Map(orders.map((order) => [order.id, order]))
  for (const [id, acknowledged] of journal.acknowledged)
    if (['customer', 'item', 'quantity'].some((field) => stored.get(id)?.[field] !== acknowledged[field]))
      problems.push(`the acknowledged order ${id} is lost or changed`)

  const customers = new Set()
  for (const { id, customer } of orders) {
    if (customers.has(customer)) problems.push(`${customer} has a second order`)
    else if (!journal.acknowledged.has(id) && !journal.abandoned.has(customer))
      problems.push(`${customer} has an order that was never acknowledged`)
    customers.add(customer)
  }
  return problems
}

/** Exactly the pieces, boxes and labels of the paid orders have left the stock. */
async function stockProblems({ engines }: Day, orders): Promise<string[]> {
  const expected = { ...STOCK }
  for (const { item, quantity, boxed } of orders) {
    expected[item] -= quantity
    if (boxed) for (const part of ['box', 'label']) expected[`${item}-${part}`] -= 1
  }
  const items = await engines.sql('stock', 'select * from items')
  return items
    .filter(({ name, pieces }) => pieces !== expected[name])
    .map(({ name, pieces }) => `the stock has ${pieces} of ${name} instead of ${expected[name]}`)
}

/** Each paid order has one delivery, which the job has booked, and there is no other. */
async function deliveryProblems({ engines }: Day, orders): Promise<string[]> {
  const problems: string[] = []
  const undelivered = new Set(orders.map(({ id }) => id))
  for (const { orderId, trackingNumber } of await engines.sql('delivery', 'select * from deliveries')) {
    if (!undelivered.delete(orderId)) problems.push(`a surplus delivery of ${orderId}`)
    if (trackingNumber === null) problems.push(`the delivery of ${orderId} is not booked`)
  }
  return [...problems, ...[...undelivered].map((id) => `the order ${id} has no delivery`)]
}

async function backlogProblems({ engines }: Day): Promise<string[]> {
  const problems: string[] = []
  for (const [database, tables] of Object.entries(BACKLOGS))
    for (const table of tables)
      for (const row of await engines.sql(database, `select * from ${table} limit 3`))
        problems.push(`stuck in ${table}: ${JSON.stringify(row)}`)
  return problems
}

/** A message that is lost or stuck between its attempts shows as a missing delivery or booking. */
function queueProblems(day: Day): Promise<string[]> {
  return withChannel(day, async (channel) => {
    const problems: string[] = []
    const isHosted = day.engines.hosting === 'hosted'
    const names = isHosted ? [...QUEUES, 'price.changed:delivery'] : QUEUES
    // Without an import, a consumer declares its dead-letter queue only when it first needs it.
    if (!isHosted) for (const name of names) await channel.assertQueue(`${name}.dead`, { durable: true })

    // After the outage of PostgreSQL, a duplicate can wait a minute for its retry, although its work is done.
    const retries = isHosted ? ['.retry.60000', '.retry.10000', '.retry.1000'] : []
    const suffixes = [...retries, '', '.dead']
    for (const queue of names.flatMap((name) => suffixes.map((suffix) => name + suffix))) {
      const { messageCount } = await channel.checkQueue(queue)
      if (messageCount > 0) problems.push(`the queue ${queue} holds ${messageCount} messages`)
    }
    return problems
  })
}

export async function withChannel({ engines }: Day, use, login = 'guest:guest') {
  const amqplib = await thirdPartyPackage('amqplib')
  const connection = await amqplib.connect(`amqp://${login}@127.0.0.1:${engines.broker.nodes[0].port}`)
  try {
    // The call that made the broker close the channel rejects with the same error.
    return await use((await connection.createConfirmChannel()).on('error', () => {}))
  } finally {
    await connection.close()
  }
}

/** One trace covers the traced order from its HTTP request to its job. */
export function traceProblems({ spansFile }: Day): string[] {
  const lines = existsSync(spansFile) ? readFileSync(spansFile, 'utf8').split('\n').slice(0, -1) : []
  const spans = lines.map((line) => JSON.parse(line)).filter(({ traceId }) => traceId === TRACE.traceId)
  const isBelow = (span, ancestor): boolean =>
    span !== undefined &&
    (span.parentId === ancestor.spanId ||
      isBelow(
        spans.find(({ spanId }) => spanId === span.parentId),
        ancestor,
      ))

  const found: object[] = []
  for (const { what, kind, name, below } of ORDER_SPANS) {
    const ancestor = below === undefined ? TRACE : found[below]
    const span = spans.find(
      (each) => each.kind === kind && each.name.includes(name) && isBelow(each, ancestor),
    )
    if (!span) return [`the trace lacks ${what}`]
    found.push(span)
  }
  return []
}
