import { abortable, BackgroundTask } from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { IN_PROBLEM_LIST, RUN_TIMEOUT_MS, txError, workLeaseMsOf } from '../../sql/internal.ts'
import type { CoordinatorInfo, DecisionLog, DecisionLogView } from '../log/decision-log.ts'
import { pendingSteps } from '../log/saga-log.ts'
import type { InDoubtBranches } from '../metrics.ts'

/** Shortest interval of the check, in ms. */
const CHECK_MS_MIN = 2_500
/** Time that a process gets to notice work whose work lease has ended, and to do it, in ms. */
const TAKE_OVER_MS = 5_000
/** With more sagas in the log, only the first are checked, and their steps are not read, because that reads all inputs too. */
const DESCRIBED_MAX = 1_000

export type WatchedLog = Pick<DecisionLog, 'sagas'> & Pick<DecisionLogView, 'coordinators'>

export interface OverdueWorkSetup {
  readonly log: WatchedLog
  readonly branches: InDoubtBranches
  /** The names of this process's databases. */
  readonly databases: readonly string[]
  readonly leaseMs: number
  readonly timeoutMs: number
  /** Whether this process could settle a step of this name. */
  canSettle(step: string): boolean
}

/**
 * Reports the work that no process finishes. A process cannot know what the others are able to do, so it does not look for
 * causes, such as a renamed step or a removed database. It reports whatever has waited longer than recovery needs:
 * - a saga that is decided, but still in the log;
 * - a coordinator id whose process has ended with work left, and whose lease no process has acquired;
 * - a prepared branch, which may also belong to a remote caller.
 */
export class OverdueWork {
  readonly #setup: OverdueWorkSetup
  readonly #world: TransactionWorld
  readonly #task: BackgroundTask
  readonly #intervalMs: number
  /** The longest wait in a normal recovery, which includes the work lease of a dead process. */
  readonly #limitMs: number
  readonly #sagas = new FirstSeen()
  readonly #coordinators = new FirstSeen()
  /** The overdue sagas by gid. The value is undefined for one that waits only for its deletion. */
  #sagaProblems: ReadonlyMap<string, Error | undefined> = new Map()
  #ownerless: readonly (readonly [name: string, problem: Error])[] = []

  constructor(setup: OverdueWorkSetup, world: TransactionWorld) {
    this.#setup = setup
    this.#world = world
    this.#intervalMs = Math.max(CHECK_MS_MIN, setup.leaseMs)
    this.#limitMs = workLeaseMsOf(setup.leaseMs) + TAKE_OVER_MS
    this.#task = new BackgroundTask(world, {
      run: async (signal) => {
        await this.#checkCoordinators(signal)
        await this.#checkSagas(signal)
      },
      timeoutMs: RUN_TIMEOUT_MS,
      intervalMs: this.#intervalMs,
      backoffMs: this.#intervalMs,
      backoffMsMax: this.#intervalMs,
      reporter: IN_PROBLEM_LIST,
    })
  }

  /** Blocked work and its causes. They name steps, but contain no input. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map<string, unknown>()
    if (this.#task.problem !== undefined)
      problems.set('the check for overdue work failed', this.#task.problem)
    for (const [gid, problem] of this.#sagaProblems)
      if (problem) problems.set(`steps of ${gid} wait`, problem)
    for (const [name, problem] of this.#ownerless) problems.set(`transactions of ${name} wait`, problem)

    // A remote branch is prepared while the caller's function still runs.
    const branchLimitMs = this.#setup.timeoutMs + this.#limitMs
    for (const database of this.#setup.databases) {
      const gid = this.#setup.branches.oldestAbove(database, branchLimitMs)
      if (gid === undefined) continue
      const text = `${gid} has been prepared for more than ${branchLimitMs} ms, and holds its locks: see ${commandHint('fenbu tx show', [gid])}`
      problems.set(`prepared branches in ${database} wait`, txError('TX_UNAVAILABLE', text))
    }
    return problems
  }

  start(): void {
    this.#task.schedule(this.#intervalMs)
  }

  /** The check only reads, so the one in flight is abandoned. */
  close(): Promise<void> {
    return this.#task.stop()
  }

  async #checkCoordinators(signal: AbortSignal): Promise<void> {
    const { log, databases } = this.#setup
    const all = await abortable(log.coordinators(databases), signal)
    const expired = all.filter(({ lives, isFinished }) => !lives && !isFinished)

    // A new epoch means that a process has acquired the lease meanwhile.
    const idOf = ({ name, epoch }: CoordinatorInfo): string => `${name}/${epoch}`
    const overdue = this.#coordinators.olderThan(this.#limitMs, expired.map(idOf), this.#nowMs())
    this.#ownerless = expired
      .filter((coordinator) => overdue.has(idOf(coordinator)))
      .map((coordinator) => [coordinator.name, this.#ownerlessError(coordinator)])
  }

  async #checkSagas(signal: AbortSignal): Promise<void> {
    const { sagas } = this.#setup.log
    const all = await abortable(sagas.gids(DESCRIBED_MAX + 1), signal)
    // An open saga belongs to its coordinator, which either lives or is reported itself.
    const open = new Set(all.length > 0 ? await abortable(sagas.undecided(), signal) : [])
    const decided = all.filter((gid) => !open.has(gid))
    const overdue = [...this.#sagas.olderThan(this.#limitMs, decided, this.#nowMs())]

    const before = this.#sagaProblems
    const mayRead = all.length <= DESCRIBED_MAX && overdue.some((gid) => !before.has(gid))
    if (!mayRead) {
      this.#sagaProblems = new Map(
        overdue.map((gid) => [gid, before.has(gid) ? before.get(gid) : this.#sagaError(gid, [])]),
      )
      return
    }

    const byGid = new Map((await abortable(sagas.waiting(), signal)).map((saga) => [saga.gid, saga]))
    const problemOf = (gid: string): Error | undefined => {
      const saga = byGid.get(gid)
      if (saga === undefined || pendingSteps(saga).length === 0) return undefined
      // Recovery needs the definition of each step in the log, also of one that has no confirm.
      const unknown = saga.steps.map(({ name }) => name).filter((name) => !this.#setup.canSettle(name))
      return this.#sagaError(gid, unknown)
    }
    this.#sagaProblems = new Map(overdue.map((gid) => [gid, problemOf(gid)]))
  }

  #sagaError(gid: string, unknownSteps: readonly string[]): Error {
    const names = [...new Set(unknownSteps)].join(', ')
    const why = names === '' ? '' : `, and this one has not defined ${names}`
    const text = `no process has finished them within ${this.#limitMs} ms${why}: see ${commandHint('fenbu tx show', [gid])}`
    return txError('TX_UNAVAILABLE', text)
  }

  #ownerlessError({ missing }: CoordinatorInfo): Error {
    // The other entries are identities, `NAME@IDENTITY`.
    const names = missing.filter((each) => !each.includes('@')).join(', ')
    const why = names === '' ? '' : `, and this one lacks its databases ${names}`
    const text = `that coordinator has ended, and may have left prepared branches or open sagas; no process has recovered it within ${this.#limitMs} ms${why}: run fenbu tx resolve with all its databases`
    return txError('TX_UNAVAILABLE', text)
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }
}

/** Measures how long each id has been in every check, by this process's clock alone. */
class FirstSeen {
  #sinceMs: ReadonlyMap<string, number> = new Map()

  /** Takes the ids of a check, and returns those that were first seen at least `limitMs` ago. */
  olderThan(limitMs: number, ids: readonly string[], nowMs: number): ReadonlySet<string> {
    this.#sinceMs = new Map(ids.map((id) => [id, this.#sinceMs.get(id) ?? nowMs]))
    return new Set([...this.#sinceMs].flatMap(([id, sinceMs]) => (nowMs - sinceMs >= limitMs ? id : [])))
  }
}
