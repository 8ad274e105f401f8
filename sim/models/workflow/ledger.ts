import { assert } from '../../../src/platform/base/index.ts'
import {
  type Entry,
  hasExpired,
  ON_ABORT_INDEX,
  pendingDeadlineOf,
  type Run,
  stateOf,
} from '../../../src/workflow/core/index.ts'
import type { Run as Simulation } from '../../simulator/index.ts'
import { EventLedger } from './event-ledger.ts'
import { FamilyLedger } from './family-ledger.ts'
import { KeyLedger } from './key-ledger.ts'
import { type Script, SIGNAL, scriptOf } from './script.ts'
import type { Effect } from './statements.ts'
import type { ChangeType } from './workflow-types.ts'

/** An answer that a caller or the workflow function has received. */
type Observation =
  | `${ChangeType} ${'stored' | 'unchanged' | 'too late'}`
  | 'wait returned'
  | 'wait timed out'
  | 'deadline cleared'

interface RunHistory {
  row: Run
  script: Script
  /** The actions that have committed and are not undone, oldest first. */
  remaining: readonly Effect[]
  readonly observed: Set<Observation>
  /** The indexes of the operations that an operator has undone by hand. */
  readonly resolved: Set<number>
  /** Number of commits of `onAbort`. */
  aborts: number
}

/** Checks the invariants against the committed effects and the answers, not against the journal's account of them. */
export class Ledger {
  readonly families: FamilyLedger
  readonly events: EventLedger
  readonly keys: KeyLedger
  readonly #simulation: Pick<Simulation, 'saw' | 'violated'>
  readonly #histories = new Map<string, RunHistory>()
  /** The stamps of the writes that restart a run. */
  readonly #restarts = new Set<string>()

  constructor(simulation: Pick<Simulation, 'saw' | 'violated'>) {
    this.#simulation = simulation
    this.families = new FamilyLedger(simulation)
    this.keys = new KeyLedger(simulation)
    this.events = new EventLedger(simulation)
  }

  /** True if each run has finished, is stuck for a lasting reason, or waits for a signal that was never sent or for such a child. */
  get isSettled(): boolean {
    return [...this.#histories.values()].every((history) => {
      const { id, record } = history.row
      if (pendingDeadlineOf(record) !== undefined) return false
      if (this.keys.isBlocked(history.row)) return true
      const children = this.families.unfinishedOf(id)
      if (children.length === 0) return isSettled(history)
      return !record.outcome || children.every((child) => child.record.outcome !== undefined)
    })
  }

  expectRestart({ stamp }: Run): void {
    this.#restarts.add(stamp)
  }

  stored(row: Run): void {
    const history = this.#histories.get(row.id) ?? {
      row,
      script: scriptOf(row),
      remaining: [],
      observed: new Set(),
      resolved: new Set(),
      aborts: 0,
    }
    const before = history.row.record
    const { outcome, journal, problem, endedMs } = row.record
    this.#histories.set(row.id, history)
    history.row = row

    const hasContinued = row.record.input !== before.input
    if (hasContinued) {
      history.script = scriptOf(row)
      history.remaining = []
      history.resolved.clear()
    }
    this.families.stored(row)
    if (history.script.key !== undefined) this.keys.stored(row, history.script.key)
    this.events.stored(row, history.script, hasContinued)
    for (const [index, { compensation }] of journal.entries())
      if (compensation === 'resolved') history.resolved.add(index)

    const isRestart = before.outcome?.type === 'failed' && this.#restarts.has(row.stamp)
    if (before.outcome && before.outcome.type !== outcome?.type && !isRestart)
      this.#violated('only the restart of a failed run changes an outcome', history)
    if (!outcome && journal.some((entry, index) => hasFailedInsteadOfStuck(entry, history.script, index)))
      this.#violated('an operation that chooses to become stuck fails only with a final error', history)
    if (!outcome && journal.some((entry, index) => hasUndoneByDefault(entry, history, index)))
      this.#violated('by default, used-up attempts undo no earlier work', history)
    if (hasExpired(row.record) && !before.outcome) {
      if (before.deadlineMs === undefined) this.#violated('only a run with a deadline expires', history)
      if (row.record.revision > before.revision) this.#simulation.saw('expired by its owner')
    }
    if (before.outcome && journal.slice(before.journal.length).some(({ state }) => state === 'running'))
      this.#violated('no operation begins after the outcome', history)
    this.#check(history)

    if (problem) this.#simulation.saw(problem.code)
    const last = history.script.operations[journal.length - 1]
    if (
      problem?.code === 'WORKFLOW_RETRIES_EXHAUSTED' &&
      last &&
      'attempts' in last &&
      last.exhausted === undefined
    )
      this.#simulation.saw('stuck by default')
    if (endedMs !== undefined) this.#simulation.saw(`run ${outcome?.type}`)
    if (stateOf(row.record) === 'unread') this.#simulation.saw('signal unread')
    if (journal.at(-1)?.state === 'result-lost') this.#simulation.saw('result lost')
  }

  committed(effect: Effect): void {
    const history = this.#historyOf(effect.id)
    if (effect.uid !== history.row.record.uid) return
    const { remaining, resolved } = history
    const latest = remaining.findLast(({ index }) => isReversible(history, index))

    if (effect.index === ON_ABORT_INDEX) {
      history.aborts++
      this.#simulation.saw('onAbort committed')
      if (latest) this.#violated('onAbort follows the compensations', history)
    } else if (effect.operation === 'cancel') {
      this.families.checkJoined(effect.id)
      if (!remaining.some(({ token }) => token === effect.token))
        this.#violated('an effect is undone once', history)
      if (latest?.token !== effect.token) this.#violated('effects are undone in reverse order', history)
      history.remaining = remaining.filter((each) => each !== latest)
    } else {
      history.remaining = [...remaining, effect]
      if (!resolved.has(effect.index) && remaining.some(({ index }) => index === effect.index))
        this.#violated('an operation takes effect once', history)
    }
    this.#check(history)
  }

  observed(id: string, observation: Observation): void {
    const history = this.#historyOf(id)
    history.observed.add(observation)
    this.#simulation.saw(observation)
    this.#check(history)
  }

  #check(history: RunHistory): void {
    const { observed, row } = history
    const { outcome, endedMs } = row.record
    const isAccepted = (type: ChangeType): boolean =>
      observed.has(`${type} stored`) || observed.has(`${type} unchanged`)

    if (isAccepted('signal') && observed.has('wait timed out'))
      this.#violated('a wait returns the signal, or its sender is too late', history)
    if (observed.has('signal too late') && observed.has('wait returned'))
      this.#violated('no wait returns a refused signal', history)
    if (isAccepted('cancel') && outcome?.type !== 'cancelled')
      this.#violated('an accepted cancellation is the outcome', history)
    if (observed.has('deadline cleared') && hasExpired(row.record))
      this.#violated('a cleared deadline cancels no run', history)
    const isAborted =
      history.script.hasOnAbort && (outcome?.type === 'failed' || outcome?.type === 'cancelled')
    if (history.aborts > (isAborted ? 1 : 0))
      this.#violated('onAbort commits once, and only for a failed or cancelled run', history)
    if (endedMs === undefined) return

    if (isAborted && history.aborts === 0)
      this.#violated('a failed or cancelled run ends only after its onAbort', history)
    if (isAccepted('signal') && !observed.has('wait returned') && stateOf(row.record) !== 'unread')
      this.#violated('an unread signal is reported', history)
    this.#checkEffects(history, outcome?.type === 'completed' ? JSON.parse(outcome.value) : [])
  }

  /** `results` holds the token of each effect that must remain in a finished run. */
  #checkEffects(history: RunHistory, results: readonly (string | null)[]): void {
    const { remaining, script } = history
    if (remaining.some(({ index, token }) => isReversible(history, index) && token !== results[index]))
      this.#violated('failed and cancelled work is undone', history)

    const isMissing = (result: string | null, index: number): boolean =>
      result !== null &&
      script.operations[index]?.kind !== 'wait' &&
      script.operations[index]?.kind !== 'call' &&
      !remaining.some(({ token }) => token === result)
    if (results.some(isMissing)) this.#violated('the effects of a completed run remain', history)
  }

  #historyOf(id: string): RunHistory {
    const history = this.#histories.get(id)
    assert(history !== undefined, 'a run is durable before anything else happens to it')
    return history
  }

  #violated(invariant: string, { row, remaining, observed }: RunHistory): void {
    const { journal, outcome } = row.record
    this.#simulation.violated(
      invariant,
      JSON.stringify({ id: row.id, outcome, remaining, observed: [...observed], journal }),
    )
  }
}

/** False if the operation has no compensation, or an operator has undone it by hand. */
function isReversible({ script, resolved }: RunHistory, index: number): boolean {
  const operation = script.operations[index]
  return (
    operation !== undefined &&
    'hasCompensation' in operation &&
    operation.hasCompensation &&
    !resolved.has(index)
  )
}

function hasFailedInsteadOfStuck({ state }: Entry, { operations }: Script, index: number): boolean {
  const operation = operations[index]
  if (state !== 'failed' || operation === undefined || !('exhausted' in operation)) return false
  return operation.exhausted === 'stuck' && operation.fault !== 'refused'
}

function hasUndoneByDefault(
  { state }: Entry,
  { script, remaining, row }: RunHistory,
  index: number,
): boolean {
  const operation = script.operations[index]
  if (state !== 'failed' || operation === undefined || !('attempts' in operation)) return false
  if (operation.exhausted !== undefined || operation.fault === 'refused') return false

  const isUndoable = (effect: Effect): boolean =>
    effect.index < index && row.record.journal[effect.index]?.compensation === 'declared'
  return script.hasOnAbort === true || remaining.some(isUndoable)
}

function isSettled({ row, script }: RunHistory): boolean {
  const { endedMs, problem, outcome, journal, signals } = row.record
  if (endedMs !== undefined || problem?.code === 'WORKFLOW_CRASH_LOOP') return true
  if (problem?.code === 'WORKFLOW_COMPENSATION_FAILED')
    return script.operations.some(({ fault }) => fault === 'compensation fails')
  if (outcome) return false
  if (problem) return problem.code === 'WORKFLOW_RESULT_LOST'

  const last = script.operations[journal.length - 1]
  return (
    last?.kind === 'wait' && last.durationMs === undefined && !signals.some(({ name }) => name === SIGNAL)
  )
}
