import { type BackgroundTask, describeError, shown } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { isLogging, log, warn } from '../platform/telemetry/index.ts'
import { closeTask } from '../sql/internal.ts'
import {
  hasFailedUnexpectedly,
  type Run,
  type RunRecord,
  reasonOf,
  runLabel,
  unreadSignals,
} from './core/index.ts'
import type { WorkflowDatabase } from './store/database.ts'
import {
  countParked,
  countProblems,
  examplesOf,
  lackOf,
  type ParkedGroup,
  type ProblemGroup,
} from './store/reports.ts'
import { healthOf } from './store/schedules.ts'
import { type RunRow, runOf } from './store/table.ts'
import { workflowTask } from './tasks.ts'

const INTERVAL_MS = 60_000
/** Least time between two checks, in ms, when many runs become stuck at once. */
const GAP_MS = 2_000
/** Most runs of one group that `problems` names, and most groups that get such examples. */
const EXAMPLES_MAX = 5
const DETAILED_GROUPS_MAX = 20

const VERBS = {
  stuck: 'are stuck',
  overdue: 'are overdue',
  unread: 'have ended with an unread signal',
  failed: 'have failed in the last hour',
}

/** Checks once a minute for runs that need attention, including those of workflows that this process does not define. */
export class Monitor {
  groups: readonly ProblemGroup[] = []
  parked: readonly ParkedGroup[] = []
  problems: readonly string[] = []
  /** By schedule: the latest tick that is known to have completed. */
  readonly lastSuccessMs: Map<string, number> = new Map()
  readonly #database: WorkflowDatabase
  readonly #schedules: () => readonly string[]
  readonly #task: BackgroundTask
  #checks = 0
  #reportedCheck = 0
  #failedSchedules: ReadonlySet<string> = new Set()

  constructor(database: WorkflowDatabase, schedules: () => readonly string[]) {
    this.#database = database
    this.#schedules = schedules
    const run = (signal: AbortSignal): Promise<void> => this.check(signal)
    this.#task = workflowTask('check for stuck workflows', { run, intervalMs: INTERVAL_MS, gapMs: GAP_MS })
  }

  /** The failure of the last check. */
  get problem(): unknown {
    return this.#task.problem
  }

  checkWithin(delayMs: number): void {
    this.#task.schedule(delayMs)
  }

  async check(signal: AbortSignal): Promise<void> {
    const number = ++this.#checks
    const groups = await countProblems(this.#database, signal)
    const problems: string[] = []
    for (const [index, group] of groups.entries()) {
      const { name, version, kind, runs } = group
      const examples =
        index < DETAILED_GROUPS_MAX ? await examplesOf(this.#database, group, EXAMPLES_MAX, signal) : []
      const lines = examples.map((row) => describe(row, group))
      if (runs > EXAMPLES_MAX || index >= DETAILED_GROUPS_MAX)
        lines.unshift(
          `${runs} runs of ${shown(name)}, version ${version}, ${VERBS[kind]}: see fenbu workflow list`,
        )
      problems.push(...lines)

      // The process that has finished a failed run has logged it.
      if (kind !== 'failed') this.#logIfNew(group, lines)
    }

    const parked = await countParked(this.#database, signal)
    for (const group of parked) {
      const { name, version, limit } = group
      const lack = await lackOf(this.#database, group, signal)
      if (lack === undefined) continue
      const problem =
        lack === 'worker'
          ? `runs of ${shown(name)} wait for ${limit}, and no worker has attended to them for a minute: check that a running process defines its version ${version}`
          : `no run of ${shown(name)} has begun for a minute, although perSecond permits it: check that a process with its version ${version} has a free slot`
      problems.push(problem)
      this.#logIfNew({ name, runs: 1 }, [problem])
    }

    const failedSchedules = new Set<string>()
    for (const name of this.#schedules()) {
      const { failed, lastSuccessMs } = await healthOf(this.#database, name, signal)
      if (lastSuccessMs !== undefined) this.#noteSuccess(name, lastSuccessMs)
      if (failed === undefined) continue
      failedSchedules.add(name)

      // A restarted or triggered tick can be among the failed runs too.
      const repeated = problems.indexOf(`${runLabel(failed)} ${failureOf(failed.record)}`)
      if (repeated >= 0) problems.splice(repeated, 1)
      problems.push(
        `the latest tick of the schedule ${shown(name)}, ${failed.id}, ${failureOf(failed.record)}`,
      )
    }

    // In a test, `advance` checks beside the background task, whose older result must not replace its own.
    if (number < this.#reportedCheck) return
    this.#reportedCheck = number
    this.groups = groups
    this.parked = parked
    this.problems = problems
    this.#failedSchedules = failedSchedules
  }

  /** Checks early if a run that this process has finished begins or ends a problem. */
  noteFinished({ name, id, record }: Run): void {
    const isSuccessfulTick = record.outcome?.type === 'completed' && record.overlap !== undefined
    if (isSuccessfulTick) this.#noteSuccess(name, Date.parse(id))

    // A check reads all recent failures, so those of a workflow that keeps failing wait for the regular one.
    const hasMany = this.groups.some(
      (group) => group.kind === 'failed' && group.name === name && group.runs > EXAMPLES_MAX,
    )
    const isNews = this.#failedSchedules.has(name)
      ? isSuccessfulTick
      : hasFailedUnexpectedly(record) && !hasMany
    if (isNews) this.checkWithin(0)
  }

  #noteSuccess(schedule: string, tickMs: number): void {
    this.lastSuccessMs.set(schedule, Math.max(tickMs, this.lastSuccessMs.get(schedule) ?? 0))
  }

  close(): Promise<void> {
    return closeTask(nodeTimers, this.#task)
  }

  /** The examples of a large group change at each retry, so its first line decides whether there is anything new. */
  #logIfNew({ name, runs }: Pick<ProblemGroup, 'name' | 'runs'>, lines: readonly string[]): void {
    const added = lines.filter((line) => !this.problems.includes(line))
    if (runs > EXAMPLES_MAX && added[0] !== lines[0]) return

    for (const problem of added) {
      if (isLogging()) log('workflow.stuck', { workflow: name, problem })
      else warn(problem, { type: 'FenbuWorkflow' })
    }
  }
}

function describe(row: RunRow, { kind, version }: ProblemGroup): string {
  const label = runLabel(row)
  if (kind === 'overdue')
    return `${label} is overdue: check that a running process defines its version ${version}, and has a free slot`

  try {
    const { record } = runOf(row)
    if (kind === 'failed') return `${label} ${failureOf(record)}`
    if (record.problem === undefined) {
      const unread = [...new Set(unreadSignals(record).map(({ name }) => shown(name)))]
      return `${label} has ended without reading the signal ${unread.join(', ')}: deal with it by hand, and then resolve the run`
    }

    return `${label} is stuck: ${record.problem.code}: ${record.problem.message}`
  } catch (error) {
    return describeError(error)
  }
}

function failureOf({ outcome }: RunRecord): string {
  return outcome?.type === 'failed' ? `has failed: ${reasonOf(outcome.error)}` : 'has failed'
}
