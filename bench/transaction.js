// Transfers between two PostgreSQL databases: with fenbu/transaction, with hand-written two-phase commit, and with two
// plain commits.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Transactions over two databases'

/** Warm-up is by count: the JIT compiles per-transfer code after thousands of calls, however long they take. */
const FULL = { warmUp: { 1: 3_000, 16: 12_000 }, rounds: 40, roundMs: 200 }
const QUICK = { warmUp: { 1: 1, 16: 1 }, rounds: 1, roundMs: 100 }
const AT_A_TIME = [1, 16]
/** Each worker has its own accounts, because a deadlock across two databases is never detected. */
const ACCOUNTS = 16_000
const WAYS = {
  fenbu: 'fenbu',
  lastAgent: 'fenbu with `lastAgent`: one is prepared',
  raw: '2PC by hand, decisions in a file',
  plain: 'two plain commits, not atomic',
}

const TELLER = new URL('./transaction/teller.js', import.meta.url)

/** Transfers per second, and CPU time per transfer. */
async function measure(teller, postgres, atATime, forMs) {
  const before = postgres.cpuUs()
  const { transfers, ms, cpuUs } = await teller.ask({ atATime, forMs })
  const postgresUs = [...postgres.cpuUs()].reduce((sum, [pid, us]) => sum + us - (before.get(pid) ?? 0), 0)
  return { perSecond: (transfers * 1000) / ms, nodeUs: cpuUs / transfers, postgresUs: postgresUs / transfers }
}

/** Interleaved like the measurement: in sequence, the first variant would idle for most of a minute before it. */
async function warmUpInTurns(tellers, atATime, transfers, forMs) {
  const done = tellers.map(() => 0)
  while (Math.min(...done) < transfers)
    for (const [at, [, teller]] of tellers.entries())
      done[at] += (await teller.ask({ atATime, forMs })).transfers
}

/** By variant and concurrency. */
function forEachCase(valueFor) {
  const ofWay = (way) => Object.fromEntries(AT_A_TIME.map((atATime) => [atATime, valueFor(way, atATime)]))
  return Object.fromEntries(Object.keys(WAYS).map((way) => [way, ofWay(way)]))
}

async function openPools(urlOf) {
  const { default: pg } = await import('pg')
  const admin = new pg.Client(urlOf('postgres'))
  await admin.connect()
  const pools = []
  for (const name of ['left', 'right']) {
    await admin.query(`create database "${name}"`)
    const pool = new pg.Pool({ connectionString: urlOf(name) })
    // At the end the server is stopped before the last connection is closed.
    pool.on('error', () => {})
    await pool.query(`create table account (id int primary key, balance int not null);
      insert into account select id, 0 from generate_series(0, ${ACCOUNTS - 1}) as id`)
    pools.push(pool)
  }
  await admin.end()
  return pools
}

async function checkBooks(pools) {
  const sums = await Promise.all(
    pools.map((pool) => pool.query('select sum(balance)::int as sum from account')),
  )
  const [left, right] = sums.map(({ rows }) => rows[0].sum)
  if (left + right !== 0 || left === 0) throw new Error(`the books are wrong: ${left} and ${right}`)
}

export async function run({ log, quick }) {
  const { warmUp, rounds, roundMs } = quick ? QUICK : FULL
  const versions = await peers(['pg'], log)
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-bench-transaction-'))
  const postgres = await startPostgres()
  const closing = []
  try {
    const pools = await openPools(postgres.urlOf)
    closing.push(...pools.map((pool) => () => pool.end()))
    const connections = Math.max(...AT_A_TIME)
    const bank = {
      urls: ['left', 'right'].map(postgres.urlOf),
      decisions: join(folder, 'decisions'),
      accounts: ACCOUNTS,
      connections,
    }
    const tellers = []
    log('warming up')
    for (const way of Object.keys(WAYS)) {
      const teller = new Child(TELLER, [JSON.stringify({ way, ...bank })])
      closing.unshift(() => teller.stop())
      await teller.answer()
      tellers.push([way, teller])
    }
    for (const atATime of AT_A_TIME) await warmUpInTurns(tellers, atATime, warmUp[atATime], roundMs)
    const measured = forEachCase(() => [])
    for (let round = 1; round <= rounds; round++) {
      log(`round ${round} of ${rounds}`)
      for (const atATime of AT_A_TIME)
        for (const [way, teller] of round % 2 ? tellers : tellers.toReversed())
          measured[way][atATime].push(await measure(teller, postgres, atATime, roundMs))
      if (round % 2 === 0) tellers.push(tellers.shift())
    }
    await checkBooks(pools)
    const rates = forEachCase((way, atATime) => measured[way][atATime].map(({ perSecond }) => perSecond))
    const ratio = (way, atATime) =>
      rounded(median(rates.fenbu[atATime].map((rate, round) => rate / rates[way][atATime][round])))
    const medians = (what) =>
      forEachCase((way, atATime) => rounded(median(measured[way][atATime].map((each) => each[what]))))
    return {
      bench: 'transaction',
      ratios: {
        raw2pc1: ratio('raw', 1),
        raw2pc16: ratio('raw', 16),
        lastAgent1: ratio('lastAgent', 1),
        lastAgent16: ratio('lastAgent', 16),
        plain1: ratio('plain', 1),
        plain16: ratio('plain', 16),
      },
      perSecond: medians('perSecond'),
      nodeUs: medians('nodeUs'),
      postgresUs: medians('postgresUs'),
      versions,
    }
  } finally {
    for (const close of closing) await close()
    await postgres.stop()
    rmSync(folder, { recursive: true })
  }
}

export function report({ ratios, perSecond, nodeUs, postgresUs, versions }) {
  const rows = Object.entries(WAYS).map(([way, name]) => [
    name,
    perSecond[way][1],
    perSecond[way][16],
    ...(way === 'fenbu' ? [1, 1] : AT_A_TIME.map((n) => ratios[`${way === 'raw' ? 'raw2pc' : way}${n}`])),
    nodeUs[way][16],
    postgresUs[way][16],
  ])
  const head = [
    '',
    'per second, 1 at a time',
    '16 at a time',
    'fenbu ÷ this, 1 at a time',
    '16 at a time',
    'µs of CPU for each of 16, Node',
    'PostgreSQL',
  ]
  return `${table(head, rows)}

Each transaction updates two databases of one PostgreSQL with fsync on. The hand-written two-phase commit fsyncs its
decisions to a file but has no recovery. Both prepare both databases; fenbu also writes a commit marker in each. Each variant has its own
process, and they alternate in short rounds, after at least ${FULL.warmUp[1] + FULL.warmUp[16]} transfers each. Until then the ratio is lower, because fenbu has more code to be compiled.

pg ${versions.pg}`
}
