// Commits of one or three writes on PostgreSQL, with and without an event in the outbox.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Outbox'
export const help = '--only LIST    the clients, of prisma and pg'

const FULL = { warmUpRounds: 1, rounds: 5, roundMs: 600 }
const QUICK = { warmUpRounds: 0, rounds: 1, roundMs: 100 }
const AT_A_TIME = [1, 16]
/** Statements of the application in a transaction. With one, the event is half of the work. */
const WRITES = [3, 1]
const CLIENTS = { prisma: 'Prisma', pg: '`pg`' }
const WAYS = ['plain', 'outbox']

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url))

export async function run({ log, quick, only = Object.keys(CLIENTS) }) {
  const effort = quick ? QUICK : FULL
  await peers(['pg'], log)
  if (!existsSync(pathOf('../test/interop/node_modules/prisma')))
    execFileSync('npm', ['ci', '--ignore-scripts', '--prefix', pathOf('../test/interop')], {
      stdio: ['ignore', 2, 2],
    })
  const postgres = await startPostgres()
  const closing = [() => postgres.stop()]
  try {
    const brokerUrl = await startBroker(closing)
    const cases = []
    for (const client of only) {
      const url = await createDatabase(postgres, client)
      const connections = Math.max(...AT_A_TIME) + 2
      const writer = new Child(pathOf('./outbox/writer.js'), [
        JSON.stringify({ client, url, brokerUrl, connections }),
      ])
      closing.unshift(() => writer.stop())
      await writer.answer()
      for (const atATime of AT_A_TIME.toReversed())
        for (const writes of WRITES) {
          log(`${client}, ${atATime} at a time, ${writes} writes`)
          cases.push({
            client,
            atATime,
            writes,
            ...(await compare(writer, postgres, { atATime, writes }, effort)),
          })
        }
    }
    return { bench: 'outbox', cases }
  } finally {
    for (const close of closing) await close()
  }
}

async function compare(writer, postgres, load, { warmUpRounds, rounds, roundMs }) {
  const measured = { plain: [], outbox: [] }
  for (let round = -warmUpRounds; round < rounds; round++)
    for (const way of round % 2 ? WAYS : WAYS.toReversed()) {
      const before = postgres.cpuUs()
      const { commits, ms, drainMs, cpuUs, stored, confirmed } = await writer.ask({
        way,
        ...load,
        forMs: roundMs,
      })
      const postgresUs = [...postgres.cpuUs()].reduce(
        (sum, [pid, us]) => sum + us - (before.get(pid) ?? 0),
        0,
      )
      if (stored !== confirmed)
        throw new Error(`${stored} events were stored, but ${confirmed} were confirmed`)
      if (round >= 0)
        measured[way].push({
          perSecond: (commits * 1000) / (ms + drainMs),
          nodeUs: cpuUs / commits,
          postgresUs: postgresUs / commits,
        })
    }
  const medians = (what) =>
    Object.fromEntries(WAYS.map((way) => [way, rounded(median(measured[way].map((each) => each[what])))]))
  const ratios = measured.outbox.map(({ perSecond }, round) => perSecond / measured.plain[round].perSecond)
  return {
    ratio: rounded(median(ratios)),
    perSecond: medians('perSecond'),
    nodeUs: medians('nodeUs'),
    postgresUs: medians('postgresUs'),
  }
}

async function createDatabase(postgres, name) {
  const { default: pg } = await import('pg')
  for (const [database, text] of [
    ['postgres', `create database ${name}`],
    [name, 'create table item (item_id int primary key)'],
  ]) {
    const client = new pg.Client(postgres.urlOf(database))
    await client.connect()
    await client.query(text).finally(() => client.end())
  }
  return postgres.urlOf(name)
}

async function startBroker(closing) {
  const data = mkdtempSync(join(tmpdir(), 'fenbu-bench-outbox-'))
  const server = spawn(process.execPath, [pathOf('./mq/server.js'), pathOf('../dist'), data], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(server, 'exit')
  closing.unshift(async () => {
    server.kill()
    await exited
    rmSync(data, { recursive: true })
  })
  const [line] = await Promise.race([once(server.stdout, 'data'), exited])
  const port = /port (\d+)/.exec(line)?.[1]
  if (port === undefined) throw new Error('the broker did not start')
  return `fenbu://127.0.0.1:${port}`
}

export function report({ cases }) {
  const rows = cases.map(({ client, atATime, writes, perSecond, nodeUs, ratio }) => [
    CLIENTS[client],
    atATime,
    writes,
    perSecond.plain,
    perSecond.outbox,
    ratio,
    `${nodeUs.plain}, ${nodeUs.outbox}`,
  ])
  const head = [
    'client',
    'at a time',
    'writes',
    'plain commits/s',
    'with an event',
    'fenbu ÷ the plain commit',
    'CPU µs of the application: plain, with an event',
  ]
  return `${table(head, rows)}

A transaction runs one or three inserts on PostgreSQL with default settings; with an event it also calls \`outbox.publish\`. The relay runs in
the application's process, and a round ends when a fenbu broker on the same machine has fsynced its last event.
The event costs one more round trip, and the relay and the broker share the two cores with PostgreSQL.`
}
