// The work that still succeeds when callers offer twice the capacity. All cases run at once, because they mostly
// sleep, and because a timeout of 30 s takes minutes to show its effect.
import { mkdtemp, rm } from 'node:fs/promises'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { rounded } from './harness/statistics.js'
import { CASES } from './overload/cases.js'
import { goodputOf } from './overload/load.js'
import { CONNECTIONS, SLOTS, WORK_MS } from './overload/work.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Overload'
export const help = `--only A,B     of ${Object.keys(CASES).join(', ')}`

/** At twice the capacity, the wait in a queue reaches a timeout after two timeouts. So three are skipped. */
const FULL = { warmUpMs: 8_000, capacityMs: 15_000, windowMs: 30_000, windows: 8, skipped: 3 }
const QUICK = { warmUpMs: 4_000, capacityMs: 2_000, windowMs: 2_000, windows: 4, skipped: 2 }
/** Enough to keep every slot busy, and few enough that no call is rejected. */
const CALLERS_PER_SLOT = 1.5
const TARGET = 0.8

export async function run({ log, quick, only: names = Object.keys(CASES) }) {
  const unknown = names.find((name) => !Object.hasOwn(CASES, name))
  if (unknown !== undefined) throw new Error(`no case ${unknown}; there are ${Object.keys(CASES).join(', ')}`)

  const versions = await peers(['pg', '@nestjs/microservices'], log)
  const plan = quick ? QUICK : FULL
  const postgres = await startPostgres(['max_connections=300'])
  const directory = await mkdtemp(join(tmpdir(), 'fenbu-bench-overload-'))
  const children = []
  try {
    const clients = []
    for (const name of names) clients.push(await startCase(name, { postgres, directory, children }))

    log(
      `measuring the capacities, then offering twice as much for ${(plan.windows * plan.windowMs) / 1_000} s`,
    )
    const before = processorMs()
    const figures = await Promise.all(names.map((name, index) => measure(CASES[name], clients[index], plan)))
    const after = processorMs()

    const idleShare = (after.idle - before.idle) / (after.total - before.total)
    const cases = Object.fromEntries(names.map((name, index) => [name, figures[index]]))
    return { bench: 'overload', cases, plan, idleShare, versions }
  } finally {
    for (const child of children.reverse()) await child.stop()
    await postgres.stop()
    await rm(directory, { recursive: true, force: true })
  }
}

/** Creates the database of a case, adds its processes to `children`, and resolves with the callers' process. */
async function startCase(name, { postgres, directory, children }) {
  const { default: pg } = await import('pg')
  const admin = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
  await admin.query(`create database "${name}"`).finally(() => admin.end())

  const start = (file, argument) => {
    const child = new Child(new URL(`./overload/${file}`, import.meta.url), [
      name,
      postgres.urlOf(name),
      argument,
    ])
    children.push(child)
    return child
  }
  const { serve } = await import(`./overload/stacks/${CASES[name].stack}.js`)
  const address = serve ? await start('server.js', join(directory, name)).answer() : ''
  const client = start('client.js', address)
  await client.answer()
  return client
}

async function measure({ slots, timeoutMs }, client, plan) {
  const { warmUpMs, capacityMs, windows, windowMs } = plan
  const callers = slots * CALLERS_PER_SLOT
  const capacity = await client.ask({ loop: 'closed', callers, warmUpMs, forMs: capacityMs })
  const ended = await client.ask({ loop: 'open', perSecond: 2 * capacity, forMs: windows * windowMs })
  return { capacity, ...goodputOf(ended, { capacity, timeoutMs, ...plan }) }
}

/** The idle time and the total time of all processors of the machine. */
function processorMs() {
  const sum = (values) => values.reduce((a, b) => a + b)
  const times = cpus().map((cpu) => cpu.times)
  return { idle: sum(times.map(({ idle }) => idle)), total: sum(times.flatMap(Object.values)) }
}

export function report({ cases, plan, idleShare, versions }) {
  const head = [
    'workload',
    'settings',
    'timeout, s',
    'capacity, calls/s',
    'goodput ÷ capacity',
    `target of ${TARGET}`,
    'median latency of a success, s',
  ]
  const rows = Object.entries(cases).map(([name, { capacity, share, shares, latencyMs }]) => {
    const { group, settings, timeoutMs, hasTarget } = CASES[name]
    const verdict = share >= TARGET ? 'met' : 'missed'
    return [
      group,
      settings,
      timeoutMs / 1_000,
      rounded(capacity),
      `${share.toFixed(2)} (${Math.min(...shares).toFixed(2)}–${Math.max(...shares).toFixed(2)})`,
      hasTarget ? verdict : '',
      latencyMs === undefined ? '' : (latencyMs / 1_000).toFixed(1),
    ]
  })
  const seconds = (windows) => `${(windows * plan.windowMs) / 1_000} s`
  return `${table(head, rows)}

Goodput is the rate of calls that succeed within the timeout. A call sleeps for ${WORK_MS.min} to ${WORK_MS.max} ms while it holds one of ${SLOTS} slots, or, in a
transaction, one of ${CONNECTIONS} connections. A closed loop with ${CALLERS_PER_SLOT} callers for each slot first measures each row's own capacity for ${plan.capacityMs / 1_000} s. Calls then
arrive at twice that rate, as a Poisson process, for ${seconds(plan.windows)}. The figure covers the last ${seconds(plan.windows - plan.skipped)} of this one run, and its range has the lowest
and the highest window of ${seconds(1)}.

All rows run at once in separate processes, and the processors were ${Math.round(100 * idleShare)} % idle. Waits set each capacity, so the benchmark says nothing about a service
whose processor is the bottleneck.

No timeout is scaled: RPC, queue requests, workflows and transactions have their default, and the bulkhead is in a guard with the timeout of RPC. NestJS
and the plain pool have no timeout. They keep working at their capacity, but a late result does not count. Where a row names a setting, that
setting limits the wait to half of the timeout, as [the guide](../guide/governance.md#surviving-overload) recommends.

- The RPC handlers hold a connection of a \`pg.Pool\`, and ignore the caller's deadline. The provider's bulkhead queues up to ${CASES.rpc.options.bulkhead.maxQueued} calls, and the
  other bulkheads up to ${CASES.bulkhead.options.maxQueued}.
- Queue requests go through a fenbu broker to one consumer.
- A workflow call does not sleep. It uses a pool of ${SLOTS} connections, to which a proxy adds ${CASES.start.options.roundTripMs} ms for each round trip, and no worker runs.
- A transaction inserts a row into each of its databases, on one PostgreSQL with fsync on. fenbu keeps part of each pool in reserve, so its
  capacity is below that of the plain pool, a \`pg.Pool\` that runs the transaction on one database.
- The saga sleeps in a guarded step, and then inserts a row into a second database. A short saga does not sleep: a proxy adds ${CASES['short-saga'].options.roundTripMs} ms to each
  round trip of its step, so a compensation costs about as much as the action.
- The step of a wrapped saga calls its guarded functions from other functions. fenbu must then compensate even an action that never got a
  connection, as it must for a remote step. Without a bulkhead around \`run\`, these compensations fill the pool.

Versions: pg ${versions.pg}, @nestjs/microservices ${versions['@nestjs/microservices']}.`
}
