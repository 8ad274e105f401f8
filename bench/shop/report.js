import { table } from '../harness/page.js'
import { reportMemory } from './memory.js'

const DATABASES = { sqlite: 'SQLite', postgres: 'PostgreSQL' }
const SIDES = { fenbu: 'fenbu', baseline: 'by hand' }
const cell = (value) => value ?? '-'

export function sections(result) {
  const [name, title] = result.memory ? ['shop --memory', 'Shop memory'] : ['shop', 'Shop']
  return [{ name, title, text: report(result) }]
}

export function report(result) {
  if (result.memory) return reportMemory(result.memory)
  const tables = [comparison(result), throughput(result), overload(result), costs(result)]
  return [...tables.filter(({ rows }) => rows.length > 0).map(section), METHOD].join('\n\n')
}

function section({ caption, head, rows }) {
  return `${caption}\n\n${table(head, rows)}`
}

function comparison({ ratios, oneItemRatios }) {
  const row = (name, figures) => [name, ...Object.keys(DATABASES).map((database) => cell(figures[database]))]
  const rows = [
    row('orders/s with 16 clients, to the shop by hand', ratios),
    row('the same with every order for one item', oneItemRatios),
  ]
  return {
    caption: 'The example shop in its default mode, `saga`, against the same shop written by hand:',
    head: ['ratio of the throughputs', ...Object.values(DATABASES)],
    rows: rows.filter(([, ...cells]) => cells.some((ratio) => ratio !== '-')),
  }
}

function throughput({ cases }) {
  return {
    caption:
      'CPU time, statements, round trips and fsyncs are per order, over all processes; `--json` has them for each process:',
    head: [
      'database',
      'shop',
      'clients',
      'orders/s',
      'median ms',
      'CPU ms',
      'statements',
      'round trips',
      'fsyncs',
      'failed',
    ],
    rows: cases.map((one) => [
      DATABASES[one.database],
      one.side === 'baseline' ? SIDES.baseline : `${SIDES[one.side]}, ${one.mode}`,
      one.clients,
      one.ordersPerSecond,
      one.p50Ms,
      one.cpuMsPerOrder.total,
      one.statementsPerOrder,
      cell(one.roundTripsPerOrder),
      cell(one.fsyncsPerOrder?.total),
      one.failed,
    ]),
  }
}

function overload({ overload: cases }) {
  return {
    caption:
      'Overload. A refusal is a 429 or 503 with `not-executed` and `Retry-After`, for which its client then waits:',
    head: [
      'database',
      'clients',
      'orders/s',
      'median ms',
      'p99 ms',
      'orders',
      'refused',
      'median ms of a refusal',
      'failed',
    ],
    rows: cases.map((one) => [
      DATABASES[one.database],
      one.clients,
      one.ordersPerSecond,
      one.p50Ms,
      one.p99Ms,
      one.orders,
      one.refused,
      cell(one.refusalP50Ms),
      one.failed,
    ]),
  }
}

/** One column for each side and database, in the first mode that was measured. */
function costs({ cases }) {
  const clients = cases.some((one) => one.clients === 16) ? 16 : cases[0]?.clients
  const columns = cases.filter((one) => one.clients === clients && one.mode === cases[0].mode)
  const row = (name, of) => [name, ...columns.map((one) => cell(of(one)))]
  const rows = [
    row('wake-ups per order', (one) => one.wakeUpsPerOrder.total),
    row('without orders: CPU ms per second', (one) => one.idle?.cpuMsPerSecond.total),
    row('without orders: wake-ups per second', (one) => one.idle?.wakeUpsPerSecond.total),
  ]
  return {
    caption: `Wake-ups with ${clients} clients, and the cost of an idle shop:`,
    head: ['', ...columns.map((one) => `${DATABASES[one.database]}, ${SIDES[one.side]}`)],
    rows: columns.length > 0 ? rows : [],
  }
}

const METHOD = `Most of the idle CPU time goes to the order providers, whose \`leaseMs\` is 1 s instead of the default 10 s.

Clients on keep-alive connections post orders for the three items in turn, each as soon as it has its last response. No faults are
injected. A round ends when every order has its stock deduction and its delivery, and the shop's audit checks all responses at the end.
The shops stay up and take turns, after a warm-up of 10,000 orders or 30 s (12 s in the other modes). CPU time and wake-ups (voluntary context switches) come from \`/proc\`, for all
threads of the shop and of PostgreSQL, without the load generator. PostgreSQL has default settings.

Statements and fsyncs are counted in a further round that is not timed: SQLite's statements by wrapping the driver, PostgreSQL's by
\`pg_stat_statements\`, both with \`begin\` and \`commit\`; \`fsync\` and \`fdatasync\` calls by \`perf stat\`, where it may use tracepoints. A round trip is
one call of the \`query\` method of \`pg\`, which may send several statements.

The shop by hand (\`bench/shop/baseline\`) has the same gateway, providers, shipper and broker, and the same tables and SQL. It uses
\`node:http\` with keep-alive, amqplib with confirms, and plain durable commits (SQLite: WAL with \`synchronous = full\`). It is not atomic,
has no registry, and does not deduplicate messages.

On PostgreSQL the shop is limited by the CPU time of its round trips: the saga log, the barriers, the outbox and the branch timeouts
nearly double them, and the server shares the cores. In
mode \`xa\` on SQLite, a prepared branch blocks its file until the decision is on disk, so orders commit one at a time.`
