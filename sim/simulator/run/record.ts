import type { Model } from '../model.ts'
import type { Fault, FaultKind } from './fault.ts'
import { CALM, RandomDecisions } from './fault-decisions.ts'
import type { Plan, PlannedOperation } from './plan.ts'
import { RecordedDecisions, ReplayedDecisions } from './recorded-decisions.ts'
import { Simulation } from './simulation.ts'
import type { TraceEvent } from './trace-event.ts'

/**
 * An equivalent plan that lists every fault decision and each operation's target. Single decisions can then be removed
 * without shifting the others.
 */
export function recordRun(model: Model, plan: Plan): Plan {
  const decisions = new RecordedDecisions(
    plan.fates ? new ReplayedDecisions(plan.fates) : new RandomDecisions(plan.seed),
  )
  return {
    ...plan,
    operations: askedOperations(model, plan, decisions),
    weather: CALM,
    fates: decisions.list,
  }
}

/** The operations that were actually sent, with their target nodes. */
export function askedOperations(
  model: Model,
  plan: Plan,
  decisions?: RecordedDecisions,
): readonly PlannedOperation[] {
  const nodes = new Map<string, number>()
  const watch = (atMicros: number, event: TraceEvent): void => {
    if (event.type === 'asked') nodes.set(`${atMicros} ${event.client}`, event.node)
  }
  new Simulation(model, plan, { watch, ...(decisions && { decisions }) }).run()
  return plan.operations.flatMap((operation) => {
    const node = nodes.get(`${operation.atMs * 1000} ${operation.client}`)
    return node === undefined ? [] : [{ ...operation, node }]
  })
}

/** Fault kinds that crash a process, at once or at a later output. */
const DEADLY: readonly FaultKind[] = [
  'crash',
  'crash-in-step',
  'crash-in-write',
  'crash-loop',
  'power-cut',
  'failed-write',
  'full-disk',
]
/** Maximum number of outputs tried for a crash within a step. */
const OUTPUTS_MAX = 16
const MICROSECOND_MS = 0.001

/**
 * Variants of a plan in which each process crashes at the exact time at which it did originally: first just before or
 * after a step, then within it after more and more outputs. One of them often reproduces the failure.
 */
export function* withPlainCrashes(model: Model, plan: Plan): Iterable<Plan> {
  const deaths = deathsIn(model, plan)
  const others = plan.faults.filter(({ kind }) => !DEADLY.includes(kind))
  const dying = (kind: FaultKind, laterMs: number, amount?: number): Plan => {
    const crashes = deaths.map(({ atMs, forMs, nodes }): Fault => {
      const fault = { kind, atMs: atMs + laterMs, forMs, nodes }
      return amount === undefined ? fault : { ...fault, amount }
    })
    return { ...plan, faults: [...others, ...crashes].sort((a, b) => a.atMs - b.atMs) }
  }
  yield dying('crash', 0)
  yield dying('crash', MICROSECOND_MS)
  for (let outputs = 0; outputs < OUTPUTS_MAX; outputs++) yield dying('crash-in-step', 0, outputs)
}

function deathsIn(model: Model, plan: Plan): readonly Pick<Fault, 'atMs' | 'forMs' | 'nodes'>[] {
  const { chaosMs = model.chaosMs } = plan
  const deaths: { atMs: number; forMs: number; nodes: readonly number[] }[] = []
  const watch = (atMicros: number, event: TraceEvent): void => {
    const atMs = atMicros / 1000
    if (event.type === 'died') deaths.push({ atMs, forMs: chaosMs - atMs, nodes: [event.node] })
    if (event.type !== 'started') return
    const last = deaths.findLast(({ nodes }) => nodes[0] === event.node)
    if (last) last.forMs = atMs - last.atMs
  }
  new Simulation(model, plan, { watch }).run()
  return deaths.filter(({ atMs }) => atMs < chaosMs)
}
