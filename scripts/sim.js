// `npm run sim -- --help`: simulates a protocol under faults, seed by seed, and shrinks a failing run.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { MODELS } from '../build/sim/models/index.js'
import {
  describeEvent,
  PROFILES,
  randomPlan,
  Simulation,
  shortfallsOf,
  shrink,
  Tally,
} from '../build/sim/simulator/index.js'

/** Number of seeds that a worker runs between two reports. */
const SEEDS_AT_ONCE = 20
const PROGRESS_EVERY_MS = 5_000
const SCHEDULES = '.fenbu'

/** Help lines for the common profiles and those of single models. */
const PROFILE_LINES = [PROFILES, ...MODELS.map(({ profiles = {} }) => profiles)].flatMap((profiles, i) =>
  Object.entries(profiles).map(
    ([name, { about }]) => `                     ${name}: ${about}${i > 0 ? ` (${MODELS[i - 1].name})` : ''}`,
  ),
)

const HELP = `npm run sim -- --protocol NAME [options]

  --protocol NAMES all, or a comma-separated list of:
${MODELS.map(({ name, about }) => `                     ${name}: ${about}`).join('\n')}
  --seeds N        number of runs (default 100)
  --events N       run until the nodes have handled N inputs, instead of --seeds
  --seed S         first seed; without --seeds, the only one
  --profile P      fault profile (default swarm):
${PROFILE_LINES.join('\n')}
  --settings JSON  fixed model settings, instead of random ones
  --covered        also fail if a coverage counter stays at 0 or below the model's quota
  --shrink         minimize the first failing run and write its plan to a file
  --replay FILE    run such a plan and print its trace
  --jobs N         number of threads (default: one per core)
  --json           print only the JSON summary`

if (isMainThread) await main()
else work()

async function main() {
  const options = parsed()
  if (options.help) return console.log(HELP)
  const names = options.protocol?.split(',') ?? []
  const models = names.includes('all') ? MODELS : MODELS.filter(({ name }) => names.includes(name))
  if (models.length === 0 || (models !== MODELS && models.length < names.length))
    return refuse(`--protocol is ${options.protocol ?? 'missing'}`)
  if (options.replay) return replay(models[0], options.replay)
  for (const model of models) if (!(await simulate(model, options))) process.exitCode = 1
}

function parsed() {
  const text = { type: 'string' }
  const flag = { type: 'boolean', default: false }
  try {
    const { values } = parseArgs({
      options: {
        protocol: text,
        seeds: text,
        events: text,
        seed: text,
        profile: { ...text, default: 'swarm' },
        settings: text,
        covered: flag,
        shrink: flag,
        replay: text,
        jobs: text,
        json: flag,
        help: flag,
      },
    })
    const { seed, seeds, events, jobs } = values
    const seedsMax = events !== undefined ? Number.POSITIVE_INFINITY : seed !== undefined ? 1 : 100
    const seedsCount = wholeNumber('seeds', seeds, seedsMax)
    return {
      ...values,
      first: wholeNumber('seed', seed, 0),
      seeds: seedsCount,
      events: wholeNumber('events', events, Number.POSITIVE_INFINITY),
      jobs: Math.min(
        wholeNumber('jobs', jobs, availableParallelism()),
        Math.ceil(seedsCount / SEEDS_AT_ONCE),
      ),
      settings: values.settings && JSON.parse(values.settings),
    }
  } catch (error) {
    return refuse(error.message)
  }
}

/** Returns false on a violation or insufficient coverage. */
async function simulate(model, options) {
  const { profile, settings, json, covered } = options
  if (!(profile in { ...PROFILES, ...model.profiles }))
    return refuse(`${model.name} has no profile ${profile}`)
  const startedMs = performance.now()
  const before = process.cpuUsage()
  const summary = await runAll(model, options)
  const speeds = speedsOf(summary.events, performance.now() - startedMs, process.cpuUsage(before))
  const { violations } = summary
  if (!json) printSummary(model, options, summary)
  const [first] = violations
  if (options.shrink && first) reduce(model, randomPlan(model, profile, first.seed, settings), json)
  const shortfalls = covered ? shortfallsOf(model, summary) : []
  for (const shortfall of shortfalls) console.error(`${model.name}: ${shortfall}`)
  console.log(JSON.stringify({ protocol: model.name, ...speeds, ...summary }))
  return violations.length === 0 && shortfalls.length === 0
}

/** Events per second of wall time, and of CPU time, which other load on the machine does not affect. */
function speedsOf(events, wallMs, { user, system }) {
  return {
    eventsPerSecond: Math.round((events * 1000) / wallMs),
    eventsPerCpuSecond: Math.round((events * 1e6) / (user + system)),
  }
}

/** Each worker takes the next few seeds when it is done with the last. */
async function runAll(model, { profile, settings, first, seeds, events, jobs }) {
  const tally = new Tally(model)
  let next = first
  let eventsLeft = events
  let reportedMs = performance.now()
  const progress = () => {
    if (performance.now() - reportedMs < PROGRESS_EVERY_MS) return
    reportedMs = performance.now()
    const { seeds: runs, events, violations } = tally.summary()
    console.error(`${model.name}: ${runs} runs, ${events} events, ${violations.length} violations`)
  }
  const share = () =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL(import.meta.url), {
        workerData: { protocol: model.name, profile, settings },
      })
      const giveMore = () => {
        const from = next
        if (eventsLeft > 0) next = Math.min(next + SEEDS_AT_ONCE, first + seeds)
        // Without seeds left the worker ends.
        worker.postMessage(from < next ? [from, next] : undefined)
      }
      worker.on('message', (summary) => {
        tally.merge(summary)
        eventsLeft -= summary.events
        progress()
        giveMore()
      })
      worker.on('error', reject)
      worker.on('exit', resolve)
      giveMore()
    })
  await Promise.all(Array.from({ length: jobs }, share))
  return tally.summary()
}

function work() {
  const { protocol, profile, settings } = workerData
  const model = MODELS.find(({ name }) => name === protocol)
  parentPort.on('message', (range) => {
    if (!range) return parentPort.close()
    const [from, to] = range
    const tally = new Tally(model)
    for (let seed = from; seed < to; seed++)
      tally.add(seed, new Simulation(model, randomPlan(model, profile, seed, settings)).run())
    parentPort.postMessage(tally.summary())
  })
}

function printSummary(
  { name },
  { profile, settings },
  { seeds, events, virtualHours, faults, coverage, violations },
) {
  console.log(
    `${name}, ${profile}: ${seeds} runs, ${events} events, ${virtualHours.toFixed(1)} virtual hours`,
  )
  for (const [kind, count] of Object.entries(faults)) console.log(`  ${String(count).padStart(9)}  ${kind}`)
  console.log('coverage (runs that reached each counter):')
  for (const [counter, count] of Object.entries(coverage))
    console.log(`  ${String(count).padStart(9)}  ${counter}`)
  const set = settings ? ` --settings '${JSON.stringify(settings)}'` : ''
  for (const { seed, invariant, detail } of violations.slice(0, 10))
    console.log(
      `VIOLATED "${invariant}" (${detail}): npm run sim -- --protocol ${name} --profile ${profile}${set} --seed ${seed} --shrink`,
    )
}

function reduce(model, failing, isQuiet) {
  const { plan, decisions, runs } = shrink(model, failing)
  mkdirSync(SCHEDULES, { recursive: true })
  const file = `${SCHEDULES}/${model.name}-${failing.seed}.json`
  writeFileSync(file, `${JSON.stringify(plan, undefined, 2)}\n`)
  const print = isQuiet ? console.error : console.log
  print(`Shrunk to ${decisions} decisions (${runs} runs). To replay it:`)
  print(`  npm run sim -- --protocol ${model.name} --replay ${file}`)
}

function replay(model, file) {
  const watch = (atMicros, moment) => console.log(describeEvent(atMicros, moment))
  const { violation } = new Simulation(model, JSON.parse(readFileSync(file, 'utf8')), { watch }).run()
  console.log(violation ? `VIOLATED "${violation.invariant}" (${violation.detail})` : 'no violation')
  process.exitCode = violation ? 1 : 0
}

function wholeNumber(name, text, fallback) {
  if (text === undefined) return fallback
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 0) refuse(`--${name} is ${text}`)
  return value
}

function refuse(reason) {
  console.error(`${reason}\n\n${HELP}`)
  process.exit(2)
}
