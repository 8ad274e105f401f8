// The experiment of `npm run cap`: five servers are split three against two and healed, while each has a client that
// writes and reads ten times a second.
import { assert } from '../../../src/platform/base/index.ts'
import { includesAll, type VersionVector } from '../../../src/protocols/data-sets/index.ts'
import { type Model, type Plan, type PlannedOperation, Simulation } from '../../simulator/index.ts'
import type { CapMode } from './cap-modes.ts'

/** The timeline of the experiment, in simulated ms. */
export const CAP_TIMES: Readonly<Record<'beginMs' | 'splitMs' | 'healMs' | 'endMs', number>> = {
  beginMs: 3_000,
  splitMs: 6_000,
  healMs: 16_000,
  endMs: 20_000,
}

const NODES = 5
const ROUND_MS = 100
/** A request counts as served if it succeeds within this time. Clients neither retry nor change servers. */
const TIMEOUT_MS = 1_000
/** Median latency of a message and of a disk write. */
const MESSAGE_MS = 1
const WRITE_MS = 1

/** The service that the clients of one side received in some period. */
export interface SideResult {
  /** Shares of the requests that were served, from 0 to 1. */
  readonly writes: number
  readonly reads: number
  /** Largest age of an acknowledged write that a served read did not include. Null if no read was served. */
  readonly stalenessMs: number | null
}

export interface CapResult {
  readonly mode: string
  /** The service during the partition. */
  readonly majority: SideResult
  readonly minority: SideResult
  readonly acknowledgedWrites: number
  /** Acknowledged writes that the final count leaves out. */
  readonly lostUpdates: number
  /** Time from the healing until every server has every write that was acknowledged before it. */
  readonly convergeMs: number
  /** The service in each second. */
  readonly seconds: readonly {
    readonly second: number
    readonly majority: SideResult
    readonly minority: SideResult
  }[]
}

interface Request {
  readonly node: number
  readonly isWrite: boolean
  readonly askedMs: number
  /** Set once it has succeeded: the write itself, or the writes that the read included. */
  answer?: { readonly atMs: number; readonly writes: VersionVector }
}

export function runCap(mode: CapMode, seed = 1): CapResult {
  const { plan, minority } = planOf(mode, seed)
  const requests: Request[] = []
  const simulation = new Simulation(modelOf(mode), plan, {
    watch: (atMicros, event) => {
      const atMs = atMicros / 1_000
      if (event.type === 'asked' && event.client >= 0)
        requests[event.request] = { node: event.node, isWrite: event.operation !== mode.read, askedMs: atMs }
      const request = event.type === 'answered' ? requests[event.request] : undefined
      if (request && event.type === 'answered' && event.outcome === 'executed')
        request.answer = {
          atMs,
          writes: request.isWrite ? mode.written(event.value) : mode.seen(event.value),
        }
    },
  })
  const convergeMs = runToConvergence(mode, simulation, requests)
  const { violation } = simulation.run()
  assert(violation === undefined, `${mode.name}: ${violation?.invariant}: ${violation?.detail}`)
  const acknowledged = requests.flatMap(({ isWrite, answer }, visitor) =>
    isWrite && answer ? [visitor] : [],
  )
  const writes = acknowledged.map((visitor) => requests[visitor]!.answer!).sort((a, b) => a.atMs - b.atMs)
  const sides = (fromMs: number, toMs: number) => {
    const within = requests.filter(({ askedMs }) => askedMs >= fromMs && askedMs < toMs)
    const side = (isMinority: boolean): SideResult =>
      sideOf(
        within.filter(({ node }) => minority.includes(node) === isMinority),
        writes,
      )
    return { majority: side(false), minority: side(true) }
  }
  const { beginMs, splitMs, healMs, endMs } = CAP_TIMES
  return {
    mode: mode.name,
    ...sides(splitMs, healMs),
    acknowledgedWrites: acknowledged.length,
    lostUpdates: mode.lost(simulation.cluster, 0, acknowledged),
    convergeMs,
    seconds: Array.from({ length: (endMs - beginMs) / 1_000 }, (_, at) => {
      const second = beginMs / 1_000 + at
      return { second, ...sides(second * 1_000, (second + 1) * 1_000) }
    }),
  }
}

function modelOf({ model }: CapMode): Model {
  return { ...model, chaosMs: CAP_TIMES.endMs + TIMEOUT_MS }
}

/** Puts the leader, if there is one, into the minority: the worst case, because the majority must elect another. */
function planOf(mode: CapMode, seed: number): { readonly plan: Plan; readonly minority: readonly number[] } {
  const { beginMs, splitMs, healMs, endMs } = CAP_TIMES
  const operations: PlannedOperation[] = []
  const slotMs = ROUND_MS / NODES
  for (let atMs = beginMs; atMs < endMs; atMs += slotMs) {
    const node = (atMs / slotMs) % NODES
    // Each request has a client of its own, so that one that gets no answer holds back no other.
    const client = operations.length
    operations.push({ atMs: atMs + 1, client, node, operation: mode.write(client) })
    operations.push({ atMs: atMs + slotMs / 2, client: client + 1, node, operation: mode.read })
  }
  const calm: Plan = {
    protocol: mode.model.name,
    profile: 'calm',
    seed,
    nodes: NODES,
    settings: mode.settings(NODES),
    weather: { lost: 0, copied: 0, late: 0, medianMs: MESSAGE_MS },
    writeMs: WRITE_MS,
    faults: [],
    operations,
    gone: [],
  }
  const rehearsal = new Simulation(modelOf(mode), calm)
  while (rehearsal.nowMs < splitMs && rehearsal.next());
  const first = mode.leader(rehearsal.cluster) ?? 0
  const minority = [first, (first + 1) % NODES]
  const faults = [{ kind: 'partition', atMs: splitMs, forMs: healMs - splitMs, nodes: minority }] as const
  return { plan: { ...calm, faults }, minority }
}

function runToConvergence(mode: CapMode, simulation: Simulation, requests: readonly Request[]): number {
  const { healMs } = CAP_TIMES
  while (simulation.nowMs < healMs && simulation.next());
  const writes = requests.flatMap(({ isWrite, answer }) => (isWrite && answer ? answer.writes : []))
  for (let node = 0; node < NODES; node++)
    while (!includesAll(mode.writesAt(simulation.cluster, node), writes))
      assert(simulation.next(), `${mode.name} converges after the healing`)
  return Math.round(simulation.nowMs - healMs)
}

/** `writes` are all acknowledged writes, oldest first. */
function sideOf(requests: readonly Request[], writes: readonly NonNullable<Request['answer']>[]): SideResult {
  const isServed = ({ askedMs, answer }: Request): boolean =>
    answer !== undefined && answer.atMs - askedMs <= TIMEOUT_MS
  const shareOf = (some: readonly Request[]): number => some.filter(isServed).length / some.length
  const reads = requests.filter(({ isWrite }) => !isWrite)
  const ages = reads.filter(isServed).map(({ askedMs, answer }) => {
    const missed = writes.find((write) => !includesAll(answer!.writes, write.writes))
    return Math.max(0, askedMs - (missed?.atMs ?? askedMs))
  })
  return {
    writes: shareOf(requests.filter(({ isWrite }) => isWrite)),
    reads: shareOf(reads),
    stalenessMs: ages.length === 0 ? null : Math.round(Math.max(...ages)),
  }
}
