import { expect, test } from 'vitest'
import { effort, firstSeed } from '../effort.ts'
import { Simulation } from './simulation/simulation.ts'

const GIVEN = process.env['FENBU_SEED']
/** All of them in `npm run test:deep`, a fortieth in `npm test`. */
const SEEDS = GIVEN === undefined ? Math.ceil((effort < 1 ? 1_000 : 10_000) * effort) : 1

/** On a busy machine; alone it takes a minute. */
const TIMEOUT_MS = 900_000

/** Minimum share of the runs in which each event must occur, or it would be untested. */
const SHARES: Readonly<Record<string, number>> = {
  // Network events.
  'length cut': 0.7,
  'frame cut': 0.9,
  'broken inside a frame': 0.1,
  'client MORE': 0.15,
  'server MORE': 0.05,
  'credit of a stream low': 0.02,
  'server stopped reading': 0.02,
  'server PING': 0.3,
  // Call events.
  'unary answered': 0.5,
  'upload answered': 0.12,
  'download read to the end': 0.25,
  'chat read to the end': 0.1,
  'download left early': 0.02,
  'chat left early': 0.01,
  'handler read a stream': 0.3,
  'retried after a failure': 0.2,
  'ran twice, being idempotent': 0.01,
  'aborted before it ran': 0.1,
  'aborted while it ran': 0.1,
  'handler aborted by a cancellation': 0.07,
  'handler aborted by its deadline': 0.04,
  'the caller changed its mind': 0.25,
  'the source of the caller failed': 0.02,
  'SIM_FAILED unknown': 0.08,
  'RPC_INTERNAL unknown': 0.08,
  'RPC_DEADLINE_EXCEEDED unknown': 0.25,
  'RPC_DEADLINE_EXCEEDED not-executed': 0.1,
  'RPC_CONNECTION_LOST unknown': 0.07,
  'RPC_UNREACHABLE not-executed': 0.06,
  'RPC_UNREACHABLE unknown': 0.002,
  'RPC_OVERLOADED not-executed': 0.07,
  'RPC_IS_A_STREAM executed': 0.03,
  'RPC_CLOSED not-executed': 0.01,
  'server CANCEL': 0.01,
  'client CREDIT': 0.008,
  // Servers that send GOAWAY, and the calls that they refuse.
  'GOAWAY 1': 0.04,
  'GOAWAY 6': 0.2,
  'RPC_DRAINING not-executed': 0.015,
}

test(
  'under any connection fault, every call ends once, in time and with a true outcome, and nothing leaks',
  async () => {
    const shares = new Map<string, number>()
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++)
      for (const what of await ran(seed)) shares.set(what, (shares.get(what) ?? 0) + 1)
    if (GIVEN === undefined) expect(scarce(shares), `in ${SEEDS} seeds from ${firstSeed}`).toEqual([])
  },
  TIMEOUT_MS,
)

/** Runs one seed; throws with its story unless everything held. */
async function ran(seed: number): Promise<ReadonlySet<string>> {
  const run = new Simulation(seed)
  const [warn, traces] = [process.emitWarning, Error.stackTraceLimit]
  const note = (problem: unknown): void => void run.problems.push(problem)
  // A bug of ours that one connection has survived. A closing that cuts off a call warns on purpose, and so
  // does a call that waits behind streams.
  process.emitWarning = (warning, options) =>
    ['FenbuDrain', 'FenbuStreams'].includes(options?.type) || note(warning)
  process.on('unhandledRejection', note)
  // Thousands of errors are created. Their stacks are needed only when a run is repeated.
  if (GIVEN === undefined) Error.stackTraceLimit = 0
  try {
    await run.run()
  } catch (error) {
    note(error)
  } finally {
    process.emitWarning = warn
    process.off('unhandledRejection', note)
    Error.stackTraceLimit = traces
  }
  if (run.problems.length === 0) return run.seen
  const problems = run.problems.map((problem) =>
    problem instanceof Error ? (problem.stack ?? problem.message) : String(problem),
  )
  throw new Error(`FENBU_SEED=${seed} repeats it:\n${problems.join('\n')}\n\n${run.story}\n`)
}

/** What happened in too few runs; allowing for chance where there are few runs. */
function scarce(shares: ReadonlyMap<string, number>): string[] {
  return Object.entries(SHARES).flatMap(([what, share]) => {
    const [count, least] = [shares.get(what) ?? 0, share * SEEDS]
    return count >= least - 3 * Math.sqrt(least) ? [] : [`${what}: ${count} times, less than ${least}`]
  })
}
