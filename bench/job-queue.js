// Workflows as a job queue, beside graphile-worker and pg-boss: the rates of storing and executing a backlog, and the latency of one job.
import { condaPrefix } from '../test/interop/conda-packages.js'
import { CURRENT } from '../test/release/released-build.js'
import { Environment } from './distance/environment.js'
import { buildCommit } from './harness/against.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { compareSides } from './job-queue/comparisons.js'
import { baselineTable, section } from './job-queue/report.js'
import { Side } from './job-queue/side.js'
import { startPostgres } from './transaction/postgres.js'

/** graphile-worker needs Node 22.18 or newer. The processes of all sides run on this version, from conda-forge. */
const NODE_VERSION = '22.22.3'

/** A backlog has the jobs that its side last executed in `drainMs`, within `jobsMin` and `jobsMax`, so that slow sides take little time. */
const FULL = { rounds: 5, jobsMin: 2_000, jobsMax: 10_000, drainMs: 2_000, singles: 7, largeJobs: 1_000_000 }
const QUICK = { rounds: 1, jobsMin: 20, jobsMax: 50, drainMs: 2_000, singles: 1, largeJobs: 200 }

/** Each build of fenbu has these sides. `--only` selects them by `part`, and `plain` always runs. */
const FENBU_SIDES = {
  plain: { system: 'fenbu', hasLatency: true },
  distant: { part: 'distant', system: 'fenbu', isDistant: true },
  step: { part: 'step', system: 'fenbuStep' },
  mariadb: { part: 'mariadb', system: 'fenbu', isMariaDb: true, hasLatency: true },
  workers: { part: 'workers', system: 'fenbu', workers: 3 },
}
const PEER_SIDES = {
  batching: { part: 'peers', system: 'batching', hasLatency: true },
  graphile: { part: 'peers', system: 'graphile', hasLatency: true },
  boss: { part: 'peers', system: 'boss', hasLatency: true },
  distantBatching: { part: 'distant', system: 'batching', isDistant: true },
  distantGraphile: { part: 'distant', system: 'graphile', isDistant: true },
  distantBoss: { part: 'distant', system: 'boss', isDistant: true },
}
const PARTS = ['peers', 'distant', 'step', 'mariadb', 'workers']

export const title = 'Job queue'
export const options = { baseline: { type: 'string' }, million: { type: 'boolean' } }
export const help = `--only A,B     beside fenbu's plain jobs, only these parts: ${PARTS.join(', ')}
--baseline REV adds the build of that commit to the rounds; --write leaves it out
--million      also drains a million jobs, once, with the working tree`

export async function run({ log, quick, only = PARTS, flags }) {
  const unknown = only.find((part) => !PARTS.includes(part))
  if (unknown !== undefined) throw new Error(`no part ${unknown}; there are ${PARTS.join(', ')}`)

  const plan = quick ? QUICK : FULL
  const versions = { ...(await peers(['pg', 'graphile-worker', 'pg-boss'], log)), node: NODE_VERSION }
  const node = `${condaPrefix('nodejs', NODE_VERSION)}/bin/node`
  const builds = { fenbu: CURRENT }
  if (flags.baseline !== undefined) builds.baseline = await buildCommit(flags.baseline, log)
  const setups = setupsOf(builds).filter(({ part }) => part === undefined || only.includes(part))

  const postgres = await startPostgres(['max_connections=400'])
  const environment = new Environment(postgres)
  const open = (setup) => Side.open(environment, node, setup)
  try {
    const rounds = await measureRounds(setups, open, plan, log)
    // It comes last, because its vacuum and checkpoints would slow down the other sides.
    if (flags.million) rounds.fenbu.million = await measureLarge(open, plan, log)
    return {
      bench: 'job-queue',
      plan,
      baseline: flags.baseline,
      figures: mapValues(rounds, (sides) => mapValues(sides, mediansOf)),
      comparisons: mapValues(builds, (_, build) => compareSides({ ...rounds.peers, ...rounds[build] })),
      versions,
    }
  } finally {
    await environment.close().finally(() => postgres.stop())
  }
}

export function sections(result) {
  return [{ name: 'job-queue', title, text: section(result) }]
}

export function report(result) {
  return result.baseline === undefined ? section(result) : `${section(result)}\n\n${baselineTable(result)}`
}

function setupsOf(builds) {
  const listOf = (sides, more) => Object.entries(sides).map(([name, side]) => ({ name, ...side, ...more }))
  return [
    ...Object.entries(builds).flatMap(([group, directory]) => listOf(FENBU_SIDES, { group, directory })),
    ...listOf(PEER_SIDES, { group: 'peers' }),
  ]
}

/** Returns the figures of each round, by group and side. */
async function measureRounds(setups, open, { rounds, jobsMin, jobsMax, drainMs, singles }, log) {
  const sides = []
  for (const setup of setups) {
    log(`warming up ${setup.group}: ${setup.name}`)
    const side = await open(setup)
    sides.push({ ...setup, side, warmUp: await side.drain(jobsMin), measured: [] })
  }

  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    for (const { side, hasLatency, warmUp, measured } of round % 2 === 1 ? sides : sides.toReversed()) {
      const fitting = Math.round(((measured.at(-1) ?? warmUp).executed * drainMs) / 1_000)
      const jobs = Math.min(jobsMax, Math.max(jobsMin, fitting))
      const figures = { jobs, ...(await side.drain(jobs)) }
      if (hasLatency) figures.latencyMs = await side.latencyMs(singles)
      measured.push(figures)
    }
  }

  const groups = {}
  for (const { group, name, measured } of sides) groups[group] = { ...groups[group], [name]: measured }
  return groups
}

async function measureLarge(open, { jobsMax, largeJobs }, log) {
  log(`draining ${largeJobs} jobs`)
  const side = await open({ system: 'fenbu', directory: CURRENT })
  await side.drain(jobsMax)
  return [{ jobs: largeJobs, ...(await side.drain(largeJobs)) }]
}

function mediansOf(rounds) {
  return mapValues(rounds[0], (_, figure) => rounded(median(rounds.map((round) => round[figure]))))
}

function mapValues(object, map) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]))
}
