// `fenbu workflow list` and `show`.

import type { ErrorTable } from '../../../platform/base/index.ts'
import type { OperationStatus } from '../../../workflow/index.ts'
import type { RunAction, RunFilter, RunReport, RunSummary, VersionCount } from '../../../workflow/internal.ts'
import { WORKFLOW_ERRORS } from '../../../workflow/internal.ts'
import { commandOf, errorText, isDelayed, jsonOf } from '../../inspect/workflows/index.ts'
import { type WorkflowFlags, withRun, withWorkflows } from '../clients/with-workflows.ts'
import { print, printMessage, printText } from '../output/output.ts'
import { printTable } from '../output/table.ts'

interface ReadFlags extends WorkflowFlags {
  readonly json?: true
}

const COUNT_COLUMNS = ['WORKFLOW', 'VERSION', 'UNFINISHED', 'STUCK', 'OVERDUE', 'PER KEY', 'PER SECOND']
const RUN_COLUMNS = [
  'ID',
  'WORKFLOW',
  'VERSION',
  'STATE',
  'LAST OPERATION',
  'STARTED',
  'DUE',
  'PROBLEM',
  'PRIORITY',
  'DEADLINE',
]
const OPERATION_COLUMNS = [
  '#',
  'OPERATION',
  'STATE',
  'STARTED',
  'ENDED',
  'FAILURES',
  'COMPENSATION',
  'RESULT OR ERROR',
]
/** Most runs that are named as the holders of places. */
const HOLDERS_MAX = 10
const SIGNAL_COLUMNS = ['SIGNAL', 'SENT', 'READ', 'VALUE']

const CONDITIONS: Readonly<Record<RunAction['type'], string>> = {
  retry: 'After you have removed the cause, end the backoff:',
  restart: 'After you have removed the cause, continue the run at its failed operation:',
  resolve: 'To do the remaining work by hand, first see what would be recorded:',
  cancel: 'If the run should not continue, cancel it:',
  signal: 'To send the signal yourself, replace JSON by its value:',
}

export function list(flags: ReadFlags & RunFilter & { readonly limit: number }): Promise<void> {
  const { workflow, state, limit } = flags
  return withWorkflows(flags, async ({ operator, signal }) => {
    const found = await operator.list({ workflow, state }, limit + 1, signal)
    const runs = found.slice(0, limit)
    const hasMore = found.length > limit
    const counts = (await operator.counts(signal)).filter(
      ({ name }) => workflow === undefined || name === workflow,
    )

    if (flags.json) printText(jsonOf({ counts, runs, hasMore }, 2))
    else {
      printTable(COUNT_COLUMNS, counts.map(countRow))
      print('')
      printTable(RUN_COLUMNS, runs.map(runRow))
    }
    if (hasMore)
      printMessage(`there are more than ${limit} runs; raise --limit, or select with --workflow and --state`)
  })
}

export function show(id: string, flags: ReadFlags): Promise<void> {
  return withRun(id, flags, async (key, { operator, signal, connection }) => {
    const run = await operator.report(key, signal)
    const actions = run.actions.map((action) => ({ ...action, command: commandOf(key, action, connection) }))
    if (flags.json) return void printText(jsonOf({ ...run, actions }, 2))

    printRun(run)
    for (const { type, command } of actions) print('', CONDITIONS[type], `  ${command}`)
  })
}

export function printRun(run: RunReport): void {
  const { problem, error, operations, signals } = run
  const { progress, children } = operations.at(-1) ?? {}
  const remedies: ErrorTable<string> = WORKFLOW_ERRORS
  const facts = {
    id: run.id,
    workflow: `${run.name}, version ${run.version}`,
    state: run.state,
    priority: run.priority,
    key: run.key,
    waits: waitText(run),
    parent: run.parent && `${run.parent.id} of ${run.parent.name}`,
    continued: run.continuations && `${run.continuations} times`,
    progress: progress !== undefined && jsonOf(progress),
    children: children && childrenText(children),
    problem: problem && errorText(problem),
    fix: problem && remedies[problem.code]?.remedy,
    overdue:
      run.isOverdue && `check that a running process defines version ${run.version}, and has a free slot`,
    unread: run.attention === 'unread' && 'the run has ended without reading a signal that it had accepted',
    started: run.startedAt.toJSON(),
    delayed: run.delayedUntil && `until ${run.delayedUntil.toJSON()}`,
    due: run.dueAt?.toJSON(),
    deadline:
      run.deadline && `${run.deadline.toJSON()}${run.isExpired ? ', which has cancelled the run' : ''}`,
    onAbort: run.onAbort,
    ended: run.endedAt?.toJSON(),
    input: jsonOf(run.input),
    result: run.result !== undefined && jsonOf(run.result),
    error: error && errorText(error),
  }
  for (const [label, text] of Object.entries(facts)) if (text) print(`${label.padEnd(10)}${text}`)

  if (operations.length > 0) {
    print('')
    printTable(OPERATION_COLUMNS, operations.map(operationRow))
  }
  if (signals.length > 0) {
    print('')
    printTable(
      SIGNAL_COLUMNS,
      signals.map(({ name, sentAt, isRead, value, key }) => [
        key === undefined ? name : `${name} (${key})`,
        timeOf(sentAt),
        isRead ? 'yes' : 'no',
        jsonOf(value),
      ]),
    )
  }
}

function waitText({ waitsFor, holders = [] }: RunReport): string | undefined {
  if (waitsFor === undefined) return undefined
  if (waitsFor === 'perSecond') return 'for the rate limit perSecond'

  const more = holders.length > HOLDERS_MAX ? `, and ${holders.length - HOLDERS_MAX} more` : ''
  const named =
    holders.length > 0 ? `; they are taken by ${holders.slice(0, HOLDERS_MAX).join(', ')}${more}` : ''
  return `for one of the places that perKey gives its key${named}`
}

function childrenText({ name, ids }: NonNullable<OperationStatus['children']>): string {
  const range = ids.length > 1 ? `${ids[0]} to ${ids.at(-1)}` : (ids[0] ?? 'none')
  return `${range} of ${name}`
}

function countRow({
  name,
  version,
  unfinished,
  stuck,
  overdue,
  perKey,
  perSecond,
}: VersionCount): readonly string[] {
  return [name, version, unfinished, stuck, overdue, perKey, perSecond].map(String)
}

function runRow(run: RunSummary): readonly string[] {
  const { id, name, version, priority = 0, operation = '-', attention = '-' } = run
  const reason = isDelayed(run) ? 'delayed' : run.waitsFor
  const state = reason ? `${run.state} (${reason})` : run.state
  const problem = run.problem?.code ?? (attention === 'unread' ? 'unread signal' : attention)
  return [
    id,
    name,
    version,
    state,
    operation,
    timeOf(run.startedAt),
    timeOf(run.dueAt),
    problem,
    priority,
    timeOf(run.deadline),
  ].map(String)
}

function operationRow(operation: OperationStatus, index: number): readonly string[] {
  const { kind, name, state, startedAt, endedAt, failures, compensation = '-', error } = operation
  const result = operation.result === undefined ? '-' : jsonOf(operation.result)
  return [
    `${index + 1}`,
    `${kind} ${name}`,
    state,
    timeOf(startedAt),
    timeOf(endedAt),
    `${failures}`,
    compensation,
    error ? errorText(error) : result,
  ]
}

function timeOf(date: Date | undefined): string {
  return date?.toJSON() ?? '-'
}
