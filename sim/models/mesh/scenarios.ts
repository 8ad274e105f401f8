import {
  ADAPTIVE_DEFAULTS,
  BALANCER_DEFAULT,
  BREAKER_DEFAULTS,
  RETRIES_DEFAULT,
  RETRY_BUDGET_DEFAULTS,
  SERVER_ADAPTIVE_DEFAULTS,
} from '../../../src/governance/core/index.ts'
import { type MeshRun, runMesh } from './mesh.ts'
import { CAPACITY_PER_SERVER, type MeshOptions, type MeshPolicy, type ServerFaults } from './mesh-options.ts'

/** One formatted row of a table. */
export type ScenarioRow = readonly string[]

/** A line of a plot: one value for each second. */
export interface Series {
  readonly name: string
  readonly values: readonly number[]
}

/** One comparison in `docs/internals/governance.md`: the same faults under several policies. */
export interface Scenario {
  readonly name: string
  readonly columns: readonly string[]
  readonly policies: readonly string[]
  run(policy: string): { readonly row: ScenarioRow; readonly series: Series; readonly run: MeshRun }
}

/** The defaults of RPC clients and providers. */
export const DEFAULT_POLICY: MeshPolicy = {
  balancer: BALANCER_DEFAULT,
  retries: RETRIES_DEFAULT,
  budget: RETRY_BUDGET_DEFAULTS,
  breaker: BREAKER_DEFAULTS,
  adaptive: SERVER_ADAPTIVE_DEFAULTS,
  // The queue stands for the application's pool, from which a provider cannot remove an expired call.
  deadlines: false,
  ejection: true,
  retriesTimeouts: false,
}

const NONE: MeshPolicy = {
  balancer: 'round-robin',
  retries: 0,
  budget: undefined,
  breaker: undefined,
  adaptive: undefined,
  deadlines: false,
  ejection: false,
  retriesTimeouts: false,
}

const HEALTHY: ServerFaults = {}
const percent = (share: number): string => `${(100 * share).toFixed(1)} %`
const ms = (value: number): string => value.toFixed(0)
const perCall = ({ tally }: MeshRun): string => (tally.attemptsMeasured / tally.calls).toFixed(2)
const answered = ({ tally }: MeshRun): string => percent(tally.succeeded / tally.calls)

const SLOW: Scenario = {
  name: 'one slow instance',
  columns: ['balancer', 'p50 ms', 'p99 ms', 'calls to the slow one', 'answered'],
  policies: ['round-robin', 'random', 'least-active', 'p2c'],
  run: (balancer) => {
    const run = runMesh({
      ...mesh(50, 20, (i) => (i === 0 ? { slowness: 10 } : HEALTHY)),
      policy: { ...NONE, deadlines: true, balancer: balancer as MeshPolicy['balancer'] },
      offered: () => 0.5 * 20 * CAPACITY_PER_SERVER,
    })
    const { tally } = run
    const slow = percent(tally.perServer[0]! / tally.attemptsMeasured)
    const row = [balancer, ms(tally.percentileMs(0.5)), ms(tally.percentileMs(0.99)), slow, answered(run)]
    return { row, series: { name: balancer, values: [...tally.good] }, run }
  },
}

const OVERLOAD_POLICIES: Readonly<Record<string, MeshPolicy>> = {
  'unbounded queue, retry timeouts': { ...NONE, retries: 2, retriesTimeouts: true },
  'unbounded queue, drop expired calls': { ...NONE, deadlines: true },
  defaults: DEFAULT_POLICY,
  'providers with adaptive: {}': { ...DEFAULT_POLICY, adaptive: ADAPTIVE_DEFAULTS },
}
const OVERLOAD_FROM_MS = 10_000

const OVERLOAD: Scenario = {
  name: 'twice the load',
  columns: ['policy', 'goodput of capacity', 'attempts per call', 'p99 ms'],
  policies: Object.keys(OVERLOAD_POLICIES),
  run: (name) => {
    const capacity = 10 * CAPACITY_PER_SERVER
    const run = runMesh({
      ...mesh(5, 10, () => HEALTHY),
      policy: OVERLOAD_POLICIES[name]!,
      offered: (nowMs) => (nowMs < OVERLOAD_FROM_MS ? 0.5 : 2) * capacity,
    })
    const { tally } = run
    const goodput = tally.succeeded / (capacity * ((DURATION_MS - MEASURE_FROM_MS) / 1_000))
    const row = [name, percent(goodput), perCall(run), ms(tally.percentileMs(0.99))]
    const values = tally.good.slice(0, DURATION_MS / 1_000).map((good) => good / capacity)
    return { row, series: { name, values }, run }
  },
}

const STORM_POLICIES: Readonly<Record<string, MeshPolicy>> = {
  'two retries': { ...DEFAULT_POLICY, budget: undefined },
  'two retries within the budget': DEFAULT_POLICY,
}

const STORM: Scenario = {
  name: 'total outage',
  columns: ['policy', 'attempts per call', 'the budget allows'],
  policies: Object.keys(STORM_POLICIES),
  run: (name) => {
    const clients = 10
    const offered = 0.7 * 20 * CAPACITY_PER_SERVER
    const run = runMesh({
      ...mesh(clients, 20, () => ({ fromMs: 10_000, flappingMs: 10_000 })),
      policy: STORM_POLICIES[name]!,
      offered: () => offered,
      paced: true,
      durationMs: 20_000,
      measureFromMs: 10_000,
    })
    // The budget: a fifth of the calls of the last ten seconds and the current one, plus ten per second for each
    // client.
    const allowed = STORM_POLICIES[name]!.budget
      ? (1 + 0.2 * 1.1 + (10 * clients) / offered).toFixed(2)
      : '3.00'
    const values = run.tally.attempts.slice(0, 20).map((attempts) => attempts / offered)
    return { row: [name, perCall(run), allowed], series: { name, values }, run }
  },
}

const MIX_POLICIES: Readonly<Record<string, MeshPolicy>> = {
  'round robin, one attempt': NONE,
  'round robin, two retries': { ...NONE, retries: 2, deadlines: true },
  'p2c, two retries': { ...NONE, balancer: 'p2c', retries: 2, deadlines: true },
  defaults: DEFAULT_POLICY,
}
const FAILING_FROM_MS = 5_000

/** Of 100 servers 5 fail, 5 flap, 5 are slow and 5 are overloaded: half as fast at the same share of the calls. */
function mixedFaults(server: number): ServerFaults {
  if (server >= 20) return HEALTHY
  const kind = server % 4
  if (kind === 0) return { failing: 1, fromMs: FAILING_FROM_MS }
  if (kind === 1) return { flappingMs: 2_000, fromMs: FAILING_FROM_MS }
  return { slowness: kind === 2 ? 10 : 2, fromMs: FAILING_FROM_MS }
}

const MIX: Scenario = {
  name: 'mixed faults',
  columns: ['policy', 'answered', 'p50 ms', 'p99 ms', 'attempts per call'],
  policies: Object.keys(MIX_POLICIES),
  run: (name) => {
    const run = runMesh({
      ...mesh(200, 100, mixedFaults),
      policy: MIX_POLICIES[name]!,
      offered: () => 0.6 * 100 * CAPACITY_PER_SERVER,
    })
    const { tally } = run
    const row = [name, answered(run), ms(tally.percentileMs(0.5)), ms(tally.percentileMs(0.99)), perCall(run)]
    const values = tally.good.slice(0, DURATION_MS / 1_000).map((good, i) => good / tally.offered[i]!)
    return { row, series: { name, values }, run }
  },
}

const FAILING: Scenario = {
  name: 'one instance answers with failures',
  columns: ['policy', 'half of the clients ejected it after', 'all after', 'failed calls from then on'],
  policies: ['without ejection or breakers', 'defaults'],
  run: (name) => {
    const clients = 20
    const run = runMesh({
      ...mesh(clients, 20, (i) => (i === 0 ? { failing: 1, fromMs: FAILING_FROM_MS } : HEALTHY)),
      policy:
        name === 'defaults' ? DEFAULT_POLICY : { ...DEFAULT_POLICY, ejection: false, breaker: undefined },
      offered: () => 0.6 * 20 * CAPACITY_PER_SERVER,
      measureFromMs: 15_000,
    })
    const after = (count: number): string => {
      const second = run.ejectedAt.findIndex((ejected) => ejected >= count)
      return second === -1 ? 'never' : `${second + 1 - FAILING_FROM_MS / 1_000} s`
    }
    const { tally } = run
    const row = [name, after(clients / 2), after(clients), percent(1 - tally.succeeded / tally.calls)]
    const values = tally.good.slice(0, DURATION_MS / 1_000).map((good, i) => good / tally.offered[i]!)
    return { row, series: { name, values }, run }
  },
}

const DURATION_MS = 30_000
const MEASURE_FROM_MS = 15_000

function mesh(
  clients: number,
  servers: number,
  faults: (server: number) => ServerFaults,
): Omit<MeshOptions, 'policy' | 'offered'> {
  return { seed: 'mesh', clients, servers, durationMs: DURATION_MS, measureFromMs: MEASURE_FROM_MS, faults }
}

export const SCENARIOS: readonly Scenario[] = [SLOW, OVERLOAD, STORM, FAILING, MIX]
