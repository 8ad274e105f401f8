// The runs of one database as the console shows them, with secrets hidden and long values cut.
import { unlessCode } from '../../../platform/base/index.ts'
import type { CommandFlags } from '../../../platform/base/internal.ts'
import type { RunError } from '../../../workflow/index.ts'
import type { RunReport, RunSummary, WorkflowOperator } from '../../../workflow/internal.ts'
import type {
  RunDetail,
  RunGroup,
  RunQuery,
  RunRow,
  RunSearch,
  RunsQuery,
  ScheduleRow,
  Value,
} from '../types.ts'
import { SHORT_TEXT_MAX, shortText, shownValue } from '../values.ts'
import { commandOf, errorText, isDelayed, jsonOf } from './texts.ts'

/** Most runs of one group that a poll reads, and most groups of which it reads any. */
const EXAMPLES_MAX = 10
const DETAILED_GROUPS_MAX = 20
/** Most runs of one database in the list of runs. */
const LISTED_MAX = 100
/** Most bytes of the result of an operation, and of a signal. A run can have 1,000 of each. */
const CELL_BYTES_MAX = 2 * 1024

/** The runs that need attention. It reads no other run. */
export async function readRunGroups(
  database: string,
  operator: WorkflowOperator,
  signal: AbortSignal,
): Promise<readonly RunGroup[]> {
  const groups: RunGroup[] = []
  for (const group of await operator.problems(signal)) {
    const { name: workflow, version, kind: attention, runs: count } = group
    const examples =
      groups.length < DETAILED_GROUPS_MAX ? await operator.examples(group, EXAMPLES_MAX, signal) : []

    // Each retry changes the due times, by which the rows would otherwise be reordered.
    const runs = examples
      .map((run) => ({ ...rowOf(database, run), attention }))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    groups.push({ database, workflow, version, attention, count, runs })
  }
  return groups
}

export async function searchRuns(
  database: string,
  operator: WorkflowOperator,
  query: RunsQuery,
  signal: AbortSignal,
): Promise<RunSearch> {
  const workflows = await operator.names(signal)
  const isKnown = query.workflow === undefined || workflows.includes(query.workflow)

  // No id contains a text that cannot be stored.
  const found = isKnown
    ? await unlessCode(operator.search(query, LISTED_MAX, signal), 'OPTION_INVALID')
    : undefined
  const { runs = [], isPartial = false } = found ?? {}
  return { runs: runs.map((run) => rowOf(database, run)), isPartial, workflows }
}

export async function readSchedules(
  database: string,
  operator: WorkflowOperator,
  signal: AbortSignal,
): Promise<readonly ScheduleRow[]> {
  return (await operator.schedules(signal)).map(({ latest, failed, ...times }) => ({
    latest: rowOf(database, latest),
    failed: failed && rowOf(database, failed),
    ...times,
  }))
}

/** The runs with an id. A single readable one has its details, whose commands get `flags`. */
export async function findRuns(
  database: string,
  operator: WorkflowOperator,
  { id, workflow }: RunQuery,
  flags: CommandFlags,
  signal: AbortSignal,
): Promise<readonly (RunRow | RunDetail)[]> {
  // No run has an id that cannot be stored.
  const found = (await unlessCode(operator.find(id, workflow, signal), 'OPTION_INVALID')) ?? []
  const [only, another] = found
  if (only === undefined || another || only.state === 'unreadable')
    return found.map((run) => rowOf(database, run))

  const report = await unlessCode(operator.report(only, signal), 'WORKFLOW_NOT_FOUND')
  return report ? [detailOf(database, report, flags)] : []
}

function rowOf(database: string, run: RunSummary): RunRow {
  const { name: workflow, id, version, state, attention, waitsFor } = run
  return {
    database,
    workflow,
    id,
    version,
    state,
    attention,
    waitsFor,
    priority: run.priority,
    isDelayed: isDelayed(run),
    problem: shortError(run.problem ?? (run.error && { ...run.error, data: undefined })),
    startedMs: run.startedAt?.getTime(),
  }
}

function detailOf(database: string, run: RunReport, flags: CommandFlags): RunDetail {
  return {
    ...rowOf(database, { ...run, error: undefined }),
    parent: run.parent && { workflow: run.parent.name, id: run.parent.id },
    key: run.key === undefined ? undefined : shownValue(run.key),
    holders: run.holders?.slice(0, EXAMPLES_MAX),
    continuations: run.continuations,
    delayedUntilMs: run.delayedUntil?.getTime(),
    deadlineMs: run.deadline?.getTime(),
    dueMs: run.dueAt?.getTime(),
    endedMs: run.endedAt?.getTime(),
    input: shownValue(jsonOf(run.input, 2)),
    result: run.result === undefined ? undefined : shownValue(jsonOf(run.result, 2)),
    error: shortError(run.error),
    operations: run.operations.map(({ result, error, startedAt, endedAt, ...operation }, index) => ({
      ...operation,
      position: index + 1,
      children: operation.children,
      progress: operation.progress === undefined ? undefined : cellOf(operation.progress),
      result: result === undefined ? undefined : cellOf(result),
      error: shortError(error),
      startedMs: startedAt.getTime(),
      endedMs: endedAt?.getTime(),
    })),
    signals: run.signals.map(({ name, value, sentAt, isRead, key }) => ({
      name,
      key,
      value: cellOf(value),
      sentMs: sentAt.getTime(),
      isRead,
    })),
    commands: run.actions.map((action) => ({ action: action.type, command: commandOf(run, action, flags) })),
  }
}

function cellOf(value: unknown): Value {
  return shownValue(jsonOf(value), CELL_BYTES_MAX)
}

function shortError(error: Partial<RunError> | undefined): string | undefined {
  return error && shortText(errorText(error, SHORT_TEXT_MAX))
}
