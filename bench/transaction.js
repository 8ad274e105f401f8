// Transfers between two databases of PostgreSQL: by fenbu/transaction, by two-phase commit that somebody writes by hand, and
// by two commits that know nothing of each other.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'fenbu/transaction'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'
import { plainCommits, rawTwoPhase } from './transaction/raw.js'

export const title = 'Transactions over two databases'

const FULL = { rounds: 9, roundMs: 700 }
const QUICK = { rounds: 1, roundMs: 100 }
const AT_A_TIME = [1, 16]
/** Nobody has accounts of another: two who take the same ones in both databases at a time may wait for each other for ever. */
const ACCOUNTS = 16_000
const WAYS = {
  fenbu: 'fenbu',
  lastAgent: 'fenbu with `lastAgent`: one is prepared',
  raw: '2PC by hand, decisions in a file',
  plain: 'two plain commits, not atomic',
}

/** Transfers per second. */
async function rate(transfer, atATime, forMs) {
  const startedMs = performance.now()
  let transfers = 0
  const worker = async (_, at) => {
    while (performance.now() - startedMs < forMs) {
      await transfer(at + atATime * Math.floor((Math.random() * ACCOUNTS) / atATime))
      transfers++
    }
  }
  await Promise.all(Array.from({ length: atATime }, worker))
  return (transfers * 1000) / (performance.now() - startedMs)
}

async function openPools(urlOf) {
  const { default: pg } = await import('pg')
  const admin = new pg.Client(urlOf('postgres'))
  await admin.connect()
  const pools = []
  for (const name of ['left', 'right']) {
    await admin.query(`create database "${name}"`)
    const pool = new pg.Pool({ connectionString: urlOf(name), max: Math.max(...AT_A_TIME) })
    // At the end the server is stopped before the last connection is closed.
    pool.on('error', () => {})
    await pool.query(`create table account (id int primary key, balance int not null);
      insert into account select id, 0 from generate_series(0, ${ACCOUNTS - 1}) as id`)
    pools.push(pool)
  }
  await admin.end()
  return pools
}

async function fenbuTransfers(log, [left, right], lastAgent) {
  const transactions = await connect({ log, databases: { left, right }, lastAgent })
  const text = 'update account set balance = balance + $1 where id = $2'
  const transfer = (account) =>
    transactions.run((tx) =>
      Promise.all([
        tx.use(left).then((client) => client.query(text, [-1, account])),
        tx.use(right).then((client) => client.query(text, [1, account])),
      ]),
    )
  return { transfer, close: () => transactions.close() }
}

async function checkBooks(pools) {
  const sums = await Promise.all(
    pools.map((pool) => pool.query('select sum(balance)::int as sum from account')),
  )
  const [left, right] = sums.map(({ rows }) => rows[0].sum)
  if (left + right !== 0 || left === 0) throw new Error(`the books are wrong: ${left} and ${right}`)
}

export async function run({ log, quick }) {
  const { rounds, roundMs } = quick ? QUICK : FULL
  const versions = await peers(['pg'], log)
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-bench-transaction-'))
  const postgres = await startPostgres()
  const closing = []
  try {
    const pools = await openPools(postgres.urlOf)
    closing.push(...pools.map((pool) => () => pool.end()))
    const fenbu = await fenbuTransfers(postgres.urlOf('left'), pools)
    const last = await fenbuTransfers(postgres.urlOf('left'), pools, 'left')
    const raw = await rawTwoPhase(pools, join(folder, 'decisions'))
    closing.unshift(fenbu.close, last.close, raw.close)
    const ways = {
      fenbu: fenbu.transfer,
      lastAgent: last.transfer,
      raw: raw.transfer,
      plain: plainCommits(pools),
    }
    const rates = Object.fromEntries(Object.keys(ways).map((way) => [way, { 1: [], 16: [] }]))
    for (let round = 0; round <= rounds; round++) {
      log(round === 0 ? 'warming up' : `round ${round} of ${rounds}`)
      for (const atATime of AT_A_TIME)
        for (const [way, transfer] of Object.entries(ways)) {
          const measured = await rate(transfer, atATime, roundMs)
          if (round > 0) rates[way][atATime].push(measured)
        }
    }
    await checkBooks(pools)
    const ratio = (way, atATime) =>
      rounded(median(rates.fenbu[atATime].map((measured, round) => measured / rates[way][atATime][round])))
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
      perSecond: Object.fromEntries(
        Object.entries(rates).map(([way, each]) => [
          way,
          Object.fromEntries(AT_A_TIME.map((atATime) => [atATime, rounded(median(each[atATime]))])),
        ]),
      ),
      versions,
    }
  } finally {
    for (const close of closing) await close()
    await postgres.stop()
    rmSync(folder, { recursive: true })
  }
}

export function report({ ratios, perSecond, versions }) {
  const rows = Object.entries(WAYS).map(([way, name]) => [
    name,
    perSecond[way][1],
    perSecond[way][16],
    ...(way === 'fenbu' ? [1, 1] : AT_A_TIME.map((n) => ratios[`${way === 'raw' ? 'raw2pc' : way}${n}`])),
  ])
  const head = ['', 'per second, 1 at a time', '16 at a time', 'fenbu ÷ this, 1 at a time', '16 at a time']
  return `${table(head, rows)}

An update in each of two databases of one PostgreSQL, which syncs what it confirms. The goal is 0.95 of what two-phase commit by
hand does, whose decisions are synced into a file that no other process reads: after a crash nobody finishes them. Both
prepare both databases.

pg ${versions.pg}`
}
