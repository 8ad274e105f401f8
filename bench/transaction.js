// Transfers between two PostgreSQL databases: with fenbu/transaction, with hand-written two-phase commit, and with two
// plain commits.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Child } from './harness/child.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { ratiosIn } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'
import { measureInTurns } from './transaction/turns.js'

export const title = 'Transactions over two databases'

const FULL = { warmUp: { 1: 3_000, 16: 12_000 }, rounds: 40, roundMs: 200 }
const QUICK = { warmUp: { 1: 1, 16: 1 }, rounds: 1, roundMs: 100 }
const AT_A_TIME = [1, 16]
/** Each worker has its own accounts, because a deadlock across two databases is never detected. */
const ACCOUNTS = 16_000
const WAYS = {
  fenbu: 'fenbu',
  raw: '2PC by hand, decisions in a file',
  plain: 'two plain commits, not atomic',
}

const TELLER = new URL('./transaction/teller.js', import.meta.url)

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
    for (const way of Object.keys(WAYS)) {
      const teller = new Child(TELLER, [JSON.stringify({ way, ...bank })])
      closing.unshift(() => teller.stop())
      await teller.answer()
      tellers.push([way, teller])
    }
    const { figures, compare } = await measureInTurns(tellers, postgres, quick ? QUICK : FULL, log)
    await checkBooks(pools)
    const comparisons = {
      raw2pc1: compare('raw', 1),
      raw2pc16: compare('raw', 16),
      plain1: compare('plain', 1),
      plain16: compare('plain', 16),
    }
    return { bench: 'transaction', ratios: ratiosIn(comparisons), comparisons, ...figures, versions }
  } finally {
    for (const close of closing) await close()
    await postgres.stop()
    rmSync(folder, { recursive: true })
  }
}

export function report({ comparisons, perSecond, nodeUs, postgresUs, versions }) {
  const rows = Object.entries(WAYS).map(([way, name]) => [
    name,
    perSecond[way][1],
    perSecond[way][16],
    ...(way === 'fenbu'
      ? [1, 1]
      : AT_A_TIME.map((n) => ratioCell(comparisons[`${way === 'raw' ? 'raw2pc' : way}${n}`]))),
    nodeUs[way][16],
    postgresUs[way][16],
  ])
  const head = [
    '',
    'per second, 1 at a time',
    '16 at a time',
    'fenbu ÷ this, 1 at a time',
    'fenbu ÷ this, 16 at a time',
    'CPU µs in Node, 16 at a time',
    'CPU µs in PostgreSQL',
  ]
  return `${table(head, rows)}

Each transaction updates two databases of one PostgreSQL with fsync on. The hand-written two-phase commit fsyncs its
decisions to a file but has no recovery. Both prepare both databases; fenbu also writes a commit marker in each. Each variant has its own
process, and they alternate in short rounds, after at least ${FULL.warmUp[1] + FULL.warmUp[16]} transfers each. Until then the ratio is lower, because fenbu has more code to be compiled.

Versions: pg ${versions.pg}.`
}
