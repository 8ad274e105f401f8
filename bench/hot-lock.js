// One lock for which 32 and 2,000 callers wait, on each engine. Each caller releases the lock at once and asks for it again.
import { setMaxListeners } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'fenbu/lock'
import mysql from 'mysql2/promise'
import { startEtcd } from './consensus/etcd.js'
import { startFenbu, startZooKeeper } from './coordination/servers.js'
import { startMariaDb } from './distance/mariadb.js'
import { ratioCell, table } from './harness/page.js'
import { startRedis } from './harness/redis.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'One hot lock'

const FULL = { few: 32, many: 2_000, rounds: 3, warmUpMs: 2_000, roundMs: 2_000 }
const QUICK = { few: 2, many: 50, rounds: 1, warmUpMs: 100, roundMs: 100 }
const TIMEOUT_MS = 600_000

/** Each starts a server, and returns its `url` and `stop`. */
const ENGINES = {
  async 'a fenbu server'() {
    const server = await startFenbu(1)
    return { url: `fenbu://127.0.0.1:${server.ports[0]}`, stop: () => server.stop() }
  },
  async Redis() {
    const { port, stop } = await startRedis()
    return { url: `redis://127.0.0.1:${port}`, stop }
  },
  async ZooKeeper() {
    const server = await startZooKeeper(1)
    return { url: `zookeeper://127.0.0.1:${server.ports[0]}`, stop: () => server.stop() }
  },
  async etcd() {
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-etcd-'))
    const { ports, stop } = await startEtcd(folder, 1)
    return {
      url: `etcd://127.0.0.1:${ports[0]}`,
      stop: () => stop().then(() => rm(folder, { recursive: true })),
    }
  },
  async PostgreSQL() {
    const { urlOf, stop } = await startPostgres()
    return { url: urlOf('postgres'), stop }
  },
  async MariaDB() {
    const { urlOf, stop } = await startMariaDb()
    const admin = await mysql.createConnection(urlOf(''))
    await admin.query('create database shop').finally(() => admin.end())
    return { url: urlOf('shop'), stop }
  },
}

export async function run({ log, quick }) {
  const plan = quick ? QUICK : FULL
  const cases = []
  for (const [engine, start] of Object.entries(ENGINES)) {
    const { url, stop } = await start()
    try {
      const rates = { few: [], many: [] }
      for (let round = 1; round <= plan.rounds; round++) {
        log(`${engine}: round ${round} of ${plan.rounds}`)
        for (const size of ['few', 'many'])
          rates[size].push(await grantsPerSecond(url, `sku/${size}-${round}`, plan[size], plan))
      }
      const [few, many] = [rates.few, rates.many].map((each) => rounded(median(each)))
      cases.push({ engine, few, many, share: compareRates(rates.many, rates.few) })
    } finally {
      await stop()
    }
  }
  return { bench: 'hot-lock', plan, cases }
}

async function grantsPerSecond(url, name, callers, { warmUpMs, roundMs }) {
  const locks = connect(url, { timeoutMs: TIMEOUT_MS })
  const ended = new AbortController()
  setMaxListeners(0, ended.signal)
  let grants = 0
  async function work() {
    try {
      for (;;) {
        const lease = await locks.lock(name, { signal: ended.signal })
        grants++
        await lease.close()
      }
    } catch (error) {
      if (error !== ended.signal.reason) throw error
    }
  }

  try {
    await untilReady(locks)
    const working = Promise.all(Array.from({ length: callers }, work))
    await Promise.race([working, sleep(warmUpMs)])

    const startedMs = performance.now()
    grants = 0
    await Promise.race([working, sleep(roundMs)])
    return (grants * 1_000) / (performance.now() - startedMs)
  } finally {
    ended.abort()
    await locks.close()
  }
}

/** etcd is started without waiting for it. */
async function untilReady(locks) {
  for (let triesLeft = 100; ; triesLeft--)
    try {
      return await locks.ready()
    } catch (error) {
      if (triesLeft === 0) throw error
      await sleep(100)
    }
}

export function report({ plan, cases }) {
  const [few, many] = [plan.few, plan.many].map((count) => `${count.toLocaleString('en')} callers`)
  const rows = cases.map(({ engine, few, many, share }) => [engine, few, many, ratioCell(share)])
  return `${table(['grants of one lock per second', few, many, 'ratio'], rows)}

All callers are in one process, and each asks for the lock again as soon as it has released it. The engines are single servers on loopback.
A round measures ${plan.roundMs / 1_000} s, after ${plan.warmUpMs / 1_000} s in which the queue fills. On PostgreSQL and MariaDB the client enqueues only its
first waiters. etcd sorts all keys of a queue for each read.`
}
