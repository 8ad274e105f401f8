// The coordination server against Debian's ZooKeeper, and etcd where it can the same, interleaved in one run: one server each,
// then three. Every write is durable before it is answered.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startEtcd } from './consensus/etcd.js'
import { CONNECTIONS, Engine, LOADS } from './coordination/engine.js'
import { EtcdLoad } from './coordination/etcd-load.js'
import { failOverGapMs } from './coordination/fail-over.js'
import { fanOutPerSecond, WATCHERS } from './coordination/fan-out.js'
import { openIdleSessions } from './coordination/idle-sessions.js'
import { DATA_BYTES, OPERATIONS } from './coordination/requests.js'
import { startFenbu, startZooKeeper } from './coordination/servers.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { compareRates, median, rounded, speedRatio } from './harness/statistics.js'

export const title = 'Coordination'
export const help = `--only fenbu           without ZooKeeper and etcd
--only single-writes   only the writes on three servers, one at a time, without etcd; may be combined: fenbu,single-writes`

const FULL = {
  rounds: 5,
  roundMs: { full: 1_000, alone: 200 },
  /**
   * Measurements of each engine in a round, interleaved: one slow moment of the machine decides a p99, and should affect
   * all alike.
   */
  turns: { full: 1, alone: 5 },
  warmUpMs: 10_000,
  strokes: 21,
  sessions: 10_000,
}
const QUICK = {
  rounds: 1,
  roundMs: { full: 200, alone: 100 },
  turns: { full: 1, alone: 1 },
  warmUpMs: 1_000,
  strokes: 1,
  sessions: 200,
}
const COUNTS = [1, 3]
/** The operations and loads that are measured. The warm-up is the same for both selections. */
const ALL_ROWS = { operations: OPERATIONS, loads: Object.keys(LOADS) }
const SINGLE_WRITES = { operations: ['set', 'create', 'multi', 'mixed'], loads: ['alone'] }
/** The operations that etcd supports too. */
const ETCD_OPERATIONS = ['get', 'set']
/** Faults of the leader of three servers. */
const FAULTS = { 'kill -9': 'SIGKILL', frozen: 'SIGSTOP' }

/** As the ratios are named: `get1` with one server each under full load, `getAlone1` with one request at a time. */
const nameOf = (operation, load, count) => `${operation}${load === 'alone' ? 'Alone' : ''}${count}`

export async function run({ log, quick, only = [] }) {
  if (only.some((name) => name !== 'fenbu' && name !== 'single-writes'))
    throw new Error('--only takes fenbu, single-writes or both')
  const hasZooKeeper = !only.includes('fenbu')
  const isSingleWrites = only.includes('single-writes')
  const hasEtcd = hasZooKeeper && !isSingleWrites
  const rows = isSingleWrites ? SINGLE_WRITES : ALL_ROWS
  const extent = quick ? QUICK : FULL
  if (hasEtcd) await peers(['@grpc/grpc-js'], log)

  const result = {
    ratios: {},
    comparisons: {},
    p99Ratios: {},
    etcdRatios: {},
    perSecond: {},
    p99Ms: {},
    gapMs: {},
    idle: {},
  }
  for (const count of isSingleWrites ? [3] : COUNTS) {
    const engines = await start(count, hasZooKeeper, hasEtcd)
    const say = (what) => log(`${count} of each, ${what}`)
    try {
      await measure(engines, rows, extent, say)
      for (const load of rows.loads) note(result, engines, rows.operations, load, count)
      if (isSingleWrites) continue

      const comparable = engines.filter(({ name }) => name !== 'etcd')
      for (const engine of comparable) await engine.disconnect()
      if (count === 1) {
        await compareFanOut(result, comparable, extent, say)
        await compareIdle(result, comparable, extent, say)
      } else
        for (const { name, servers } of comparable)
          result.gapMs[name] = await strike(name, servers, extent, say)
    } finally {
      for (const engine of engines) await engine.close()
    }
  }
  return { bench: 'coordination', ...result }
}

async function start(count, hasZooKeeper, hasEtcd) {
  const ours = new Engine('fenbu', await startFenbu(count), OPERATIONS)
  if (!hasZooKeeper) return [ours]
  const theirs = new Engine('zookeeper', await startZooKeeper(count), OPERATIONS)
  if (!hasEtcd) return [ours, theirs]
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-etcd-'))
  const { ports, stop } = await startEtcd(folder, count)
  const servers = {
    ports,
    async stop() {
      await stop()
      await rm(folder, { recursive: true, force: true })
    },
  }
  return [ours, theirs, new Engine('etcd', servers, ETCD_OPERATIONS, EtcdLoad.open)]
}

async function measure(engines, { operations, loads }, { rounds, roundMs, turns, warmUpMs }, log) {
  for (const engine of engines) {
    await engine.prepare()
    const eachMs = warmUpMs / OPERATIONS.length
    // Warm up under both loads: the full load alone does not get the per-batch code compiled.
    for (const load of Object.keys(LOADS))
      for (const operation of engine.operations) await engine.run(operation, load, eachMs, true)
  }
  for (let round = 0; round < rounds; round++) {
    for (const operation of operations)
      for (const load of loads)
        for (const engine of inTurns(engines, operation, round, turns[load]))
          await engine.run(operation, load, roundMs[load])
    log(`round ${round + 1} of ${rounds}`)
  }
}

function inTurns(engines, operation, round, turns) {
  const able = engines.filter(({ operations }) => operations.includes(operation))
  return Array.from({ length: turns }, () => (round % 2 === 0 ? able : able.toReversed())).flat()
}

/** Records the results of the rounds. */
function note(result, engines, operations, load, count) {
  for (const engine of engines)
    for (const operation of engine.operations.filter((name) => operations.includes(name))) {
      const key = nameOf(operation, load, count)
      keep(result.perSecond, engine.name, key, Math.round(engine.rate(operation, load)))
      keep(result.p99Ms, engine.name, key, engine.latency(operation, load, 0.99))
      if (engine.name === 'zookeeper')
        result.comparisons[key] = compareRates(
          engines[0].rates(operation, load),
          engine.rates(operation, load),
        )
    }
  const { perSecond, p99Ms } = result
  const compare = (ratios, figures, other) => {
    for (const [key, figure] of Object.entries(figures[other] ?? {}))
      ratios[key] = rounded(figures.fenbu[key] / figure)
  }
  compare(result.ratios, perSecond, 'zookeeper')
  compare(result.p99Ratios, p99Ms, 'zookeeper')
  compare(result.etcdRatios, perSecond, 'etcd')
}

function keep(figures, name, key, figure) {
  figures[name] ??= {}
  figures[name][key] = figure
}

async function compareFanOut(result, engines, { rounds, roundMs }, log) {
  const rates = engines.map(() => [])
  for (let round = 0; round <= rounds; round++)
    for (const [at, { servers }] of engines.entries()) {
      const rate = await fanOutPerSecond(servers, roundMs.full)
      // The first one warms up.
      if (round > 0) rates[at].push(rate)
    }
  for (const [at, { name }] of engines.entries())
    result.perSecond[name].fanOut1 = Math.round(median(rates[at]))
  if (engines.length > 1) result.ratios.fanOut1 = rounded(median(rates[0]) / median(rates[1]))
  log(
    `changes notified to ${WATCHERS}: ${rates.map((each) => Math.round(median(each))).join(' and ')} per second`,
  )
}

/** Reads while many sessions do nothing. */
async function compareIdle(result, engines, { rounds, roundMs, sessions }, log) {
  const rates = []
  for (const engine of engines) {
    const { end, ...cost } = await openIdleSessions(engine.servers, sessions)
    const among = new Engine(engine.name, engine.servers, ['get'])
    await among.prepare()
    for (let round = 0; round < rounds; round++) await among.run('get', 'full', roundMs.full)
    result.idle[engine.name] = { sessions, ...cost }
    result.perSecond[engine.name].getIdle1 = Math.round(among.rate('get', 'full'))
    rates.push(among.rate('get', 'full'))
    await among.disconnect()
    end()
    log(`${sessions} idle sessions of ${engine.name}: ${JSON.stringify(cost)}`)
  }
  if (engines.length > 1) result.ratios.getIdle1 = rounded(rates[0] / rates[1])
}

/** Median failover times, by the fault of the leader. */
async function strike(name, servers, { strokes }, log) {
  const gaps = {}
  for (const [stroke, signal] of Object.entries(FAULTS)) {
    const found = []
    for (let i = 0; i < strokes; i++) found.push(Math.round(await failOverGapMs(servers, signal)))
    log(`leader of ${name}, ${stroke}: ${found.join(', ')} ms without a write`)
    gaps[stroke] = median(found)
  }
  return gaps
}

const ROW_NAMES = {
  children: 'getChildren',
  mixed: 'reads and writes in turn',
  fanOut: 'watch fan-out',
  getIdle: 'get beside idle sessions',
}

/** `setAlone3` becomes "set, one at a time, 3 servers". */
function rowName(key) {
  const [, operation, alone, servers] = /^(.+?)(Alone)?(\d)$/.exec(key)
  const load = alone ? ', one at a time' : ''
  return `${ROW_NAMES[operation] ?? operation}${load}, ${servers === '1' ? '1 server' : `${servers} servers`}`
}

export function report({ ratios, comparisons, p99Ratios, etcdRatios, perSecond, gapMs, idle }) {
  // These two reads behave like `get`, so only --json has them.
  const shown = Object.keys(perSecond.fenbu).filter((key) => !/^(exists|children)/.test(key))
  const rows = shown.map((key) => [
    rowName(key),
    perSecond.fenbu[key],
    perSecond.zookeeper?.[key] ?? '',
    ratioCell(comparisons[key] ?? { ratio: ratios[key] }),
    speedRatio(p99Ratios[key]),
    etcdRatios[key] ?? '',
  ])
  const head = [
    '',
    'fenbu, per second',
    'ZooKeeper',
    'fenbu ÷ ZooKeeper',
    'the same by p99 latency',
    'fenbu ÷ etcd',
  ]
  const throughput = `${table(head, rows)}

The load is ${CONNECTIONS} connections with ${LOADS.full.inFlight} requests in flight on each, spread over the servers. Rows marked "one at a time" use one
connection, to a follower if there are three servers (for etcd, to any member). Znodes have ${DATA_BYTES} bytes, a multi changes ten of them, and the
fan-out row has ${WATCHERS} watchers. Every write is fsynced, on a majority, before its reply. All servers share one machine and one disk, and
were warmed up equally. ZooKeeper is Debian's 3.8. etcd is Debian's 3.4 over gRPC, and its figures include the cost of that client.

One write at a time on three servers is limited by the CPU, which the servers share here.`
  // A run of the single writes has no other figures.
  if (gapMs.fenbu === undefined) return throughput

  const gaps = Object.keys(FAULTS).map((stroke) => [
    stroke,
    gapMs.fenbu[stroke],
    gapMs.zookeeper?.[stroke] ?? '',
  ])
  const idleRows = Object.entries(idle).map(([name, { sessions, openedMs, kibPerSession }]) => [
    name,
    sessions,
    openedMs,
    kibPerSession,
  ])
  return `${throughput}

${table(['fault of the leader', 'fenbu, ms without a write', 'ZooKeeper, ms'], gaps)}

The failover time is the longest gap between two writes of a client that is connected to the other two servers, median of ${FULL.strokes} rounds.

${table(['server with idle sessions', 'sessions', 'ms to open them', 'KiB of memory for each'], idleRows)}

The memory for each session is the growth of the server's resident memory. ZooKeeper's figure does not count the part of the JVM's heap
that was resident before, so it can be zero or slightly negative.`
}
