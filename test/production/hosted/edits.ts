// The changes to examples/nestjs for the day on hosted engines.
import type { Edit } from '../releases.ts'

/** A second topic, for the events of the bulk job. Its handler is one idempotent statement, which keeps the backlog affordable on two cores. */
const PRICES: readonly Edit[] = [
  ['orders/orders.module', 'topics: [ORDER_PAID', `$&, 'price.changed'`],
  [
    'delivery/delivery.service',
    'async trackingNumberOf',
    `@Subscribe('price.changed', 'delivery')
    async onPriceChanged({ article }: { article: number }) {
      await this.source.query('insert into prices values ($1) on conflict do nothing', [article])
    }
    $&`,
  ],
]

/** A plain job that records its executions. At any time, one of them has 70 s left, and so would outlast an outage and its lease. */
const LONG_JOB: readonly Edit[] = [
  [
    'orders/reports.service',
    '@Injectable()',
    `import { appendFileSync } from 'node:fs'
    import { setTimeout as sleep } from 'node:timers/promises'
    $&`,
  ],
  [
    'orders/reports.service',
    'class ReportsService {',
    `$&
    @Schedule('archive', '*/20 * * * * *', { overlap: 'allow' })
    async archive({ signal }: Flow<DataSource>, { at }: Tick) {
      const record = (type: string) =>
        appendFileSync(process.env.TICKS_FILE!, JSON.stringify({ type, tick: at, pid: process.pid, atMs: Date.now() }) + '\\n')
      record('start')
      await sleep(90_000, undefined, { signal }).finally(() => record('end'))
    }`,
  ],
]

/** Each worker of the orders service answers a message of the test with its `problems`. */
const REPORT_PROBLEMS: readonly Edit[] = [
  [
    'orders/main',
    'async function main',
    `import { FENBU_APP, FENBU_OUTBOX, FENBU_WORKFLOWS } from 'fenbu/nestjs'\n$&`,
  ],
  [
    'orders/main',
    'await app.listen',
    `process.on('message', () => process.send!({
      outbox: app.get(FENBU_OUTBOX).problems,
      transactions: app.get(FENBU_APP).transactions.problems,
      workflows: app.get(FENBU_WORKFLOWS).problems,
    }))
    $&`,
  ],
]

const CONSUMER = 'concurrency: 4, prefetch: 16, retryDelaysMs: [1_000, 10_000, 60_000, 60_000]'

/** The options that docs/operating/production.md lists. */
export const OPTIONS: readonly Edit[] = [
  [
    'orders/orders.module',
    `name: 'orders',`,
    '$& createTables: false, requireMq: false, ...(process.env.IS_SCRIPT && { serve: false }),',
  ],
  ['orders/orders.module', 'databases: { orders },', '$& lockTimeoutMs: 10_000,'],
  ['stock/stock.module', `name: 'stock'`, '$&, createTables: false'],
  ['delivery/delivery.module', `name: 'delivery'`, '$&, createTables: false'],
  ['delivery/delivery.module', `'bookings'`, '{ name: $&, replicated: true }'],
  ['delivery/delivery.service', `@Subscribe(ORDER_PAID, 'delivery'`, `$&, { replicated: true, ${CONSUMER} }`],
  [
    'delivery/delivery.service',
    `@Subscribe('price.changed', 'delivery'`,
    `$&, { replicated: true, ${CONSUMER} }`,
  ],
  ['delivery/delivery.service', `@Consume('bookings'`, `$&, { ${CONSUMER} }`],
]

export const HOSTED: readonly Edit[] = [...PRICES, ...LONG_JOB, ...REPORT_PROBLEMS, ...OPTIONS]

export const DELIVERY_MIGRATION =
  'create table prices (article int primary key); alter table deliveries add column quantity int'

/** The event `order.paid` gets a quantity. The publisher's schema requires it, and the consumer's has the default 0. */
export const ADD_FIELD: readonly Edit[] = [
  ['contract', 'readonly orderId: string', '$&; readonly quantity?: number'],
  ['orders/payments.service', '{ id }: PaymentInput', '{ id, quantity }: PaymentInput'],
  ['orders/payments.service', 'orderId: id', '$&, quantity'],
  ['orders/orders.module', '@Module', `import * as v from 'valibot'\n$&`],
  [
    'orders/orders.module',
    'topics: [ORDER_PAID',
    'topics: [{ name: ORDER_PAID, schema: v.object({ orderId: v.string(), quantity: v.number() }) }',
  ],
  ['delivery/delivery.module', '@Module', `import * as v from 'valibot'\n$&`],
  [
    'delivery/delivery.module',
    'queues:',
    `topics: [{ name: 'order.paid', schema: v.object({ orderId: v.string(), quantity: v.optional(v.number(), 0) }) }], $&`,
  ],
  ['delivery/delivery.entity', 'id!: number', `$&; @Column('int') quantity!: number`],
  ['delivery/delivery.service', 'onOrderPaid({ orderId', '$&, quantity'],
  ['delivery/delivery.service', 'insert(Delivery, { orderId', '$&, quantity'],
]
