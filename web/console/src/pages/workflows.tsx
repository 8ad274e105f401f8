import type { ComponentChildren, VNode } from 'preact'
import type { RunDetail, RunOperation, RunRow, VersionRow } from '../../../../src/tools/console/api.ts'
import { pageOf } from '../../../../src/tools/inspect/paging.ts'
import { useView } from '../client.ts'
import { Action, CommandLine, dialogButton } from '../parts/action.tsx'
import { Card, type Column, Facts, List, Table, View } from '../parts/layout.tsx'
import {
  ago,
  badge,
  count,
  detail,
  FailureNotice,
  NONE,
  Notice,
  names,
  PrivateValue,
  prose,
  type Tone,
} from '../parts/text.tsx'
import { listQuery, navigate, parameter, urlOfRun } from '../route.ts'
import { dateTime, duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'

type State = RunRow['state'] | RunOperation['state']

const TONES: Readonly<Partial<Record<State, Tone>>> = {
  completed: 'ok',
  failed: 'warning',
  'result-lost': 'warning',
  stuck: 'critical',
  unreadable: 'critical',
}

export const WORKFLOW_TABS = ['workflows', 'runs', 'schedules'] as const

export function WorkflowsView(): VNode {
  const words = t.workflows
  return (
    <View title={t.pages.workflows} tabs={WORKFLOW_TABS} event={useView('workflows', listQuery('runs-'))}>
      {({ runs, unlisted, counts, failure }) => (
        <>
          <FindRun />
          {failure && <FailureNotice failure={failure} />}
          {unlisted > 0 && <Notice tone="warning">{prose(words.unlisted(number(unlisted)))}</Notice>}
          {runs && (
            <List
              title={t.overview.problems}
              prefix="runs-"
              page={runs}
              keyOf={(run) => `${run.attention} ${urlOfRun(run)}`}
              empty={words.allClear}
              isStacked
              columns={runColumns()}
            />
          )}
          {counts && <Counts counts={counts} />}
          {!failure && !(runs && counts) && <p class="empty">{t.loading}</p>}
        </>
      )}
    </View>
  )
}

export function RunView({ subject: id }: { readonly subject: string }): VNode {
  const query = { id, workflow: parameter('workflow'), database: parameter('database') }
  return (
    <View title={id} parent="workflows" event={useView('run', query)}>
      {({ items, failure }) => {
        const only = items.length === 1 ? items[0] : undefined
        return (
          <>
            {failure && <FailureNotice failure={failure} />}
            {items.length === 0 && <FindRun />}
            {only && hasDetails(only) ? (
              <Run run={only} />
            ) : (
              <Card title={t.workflows.matches}>
                <Table
                  rows={items}
                  keyOf={urlOfRun}
                  empty={failure ? t.workflows.notInOthers : t.workflows.notFound}
                  columns={runColumns()}
                />
              </Card>
            )}
          </>
        )
      }}
    </View>
  )
}

function hasDetails(run: RunRow): run is RunDetail {
  return 'input' in run
}

function FindRun(): VNode {
  const find = (event: Event): void => {
    event.preventDefault()
    navigate(urlOfRun({ id: String(new FormData(event.target as HTMLFormElement).get('search')).trim() }))
  }
  return (
    <form class="find" onSubmit={find}>
      <input name="search" required aria-label={t.workflows.id} placeholder={t.workflows.id} />
      <button type="submit" class="primary">
        {t.workflows.find}
      </button>
    </form>
  )
}

export function runColumns(): readonly Column<RunRow>[] {
  const words = t.workflows
  return [
    [words.id, linkTo, 'text'],
    [words.workflow, ({ workflow, database }) => [names(workflow), detail(names(database))], 'text'],
    [t.services.version, ({ version }) => version, 'number'],
    [words.state, stateOfRun],
    [t.overview.cause, (run) => causeOf(run) ?? NONE, 'text'],
    [words.started, ({ startedMs }) => ago(startedMs)],
  ]
}

function Counts({ counts }: { readonly counts: readonly VersionRow[] }): VNode {
  const words = t.workflows
  return (
    <List
      title={words.counts}
      prefix="versions-"
      page={pageOf(counts, listQuery('versions-'), ({ name, database }) => `${name} ${database}`)}
      keyOf={({ database, name, version }) => `${database} ${name} ${version}`}
      empty={words.noneUnfinished}
      columns={[
        [words.workflow, ({ name }) => names(name), 'text'],
        [t.transactions.database, ({ database }) => names(database), 'text'],
        [t.services.version, ({ version }) => version, 'number'],
        [words.unfinished, ({ unfinished }) => count(unfinished), 'number'],
        [words.attention.stuck, ({ stuck }) => count(stuck, 'critical'), 'number'],
        [words.attention.overdue, ({ overdue }) => count(overdue, 'warning'), 'number'],
        [words.waitingFor.perKey, ({ perKey }) => count(perKey), 'number'],
        [words.waitingFor.perSecond, ({ perSecond }) => count(perSecond), 'number'],
      ]}
    />
  )
}

function Run({ run }: { readonly run: RunDetail }): VNode {
  const words = t.workflows
  const progress = run.operations.at(-1)?.progress
  return (
    <>
      <Card title={words.state} tools={stateOfRun(run)}>
        <Facts
          of={[
            [words.workflow, names(run.workflow)],
            [t.services.version, run.version],
            [t.transactions.database, names(run.database)],
            [words.parent, run.parent && linkTo({ ...run.parent, database: run.database })],
            [words.waitsFor, run.waitsFor && words.limits[run.waitsFor]],
            [words.key, run.key && <PrivateValue value={run.key} />],
            [words.holders, run.holders?.map((id) => [linkTo({ ...run, id }), ' '])],
            [words.continuations, run.continuations],
            [words.progress, progress && <PrivateValue value={progress} />],
            [t.overview.problem, causeOf(run)],
            [words.started, run.startedMs && dateTime(run.startedMs)],
            [words.delayedUntil, run.delayedUntilMs && dateTime(run.delayedUntilMs)],
            [words.due, run.dueMs && dateTime(run.dueMs)],
            [words.deadline, run.deadlineMs && dateTime(run.deadlineMs)],
            [words.ended, run.endedMs && dateTime(run.endedMs)],
            [words.input, <PrivateValue key="input" value={run.input} />],
            [words.result, run.result && <PrivateValue value={run.result} />],
            [words.error, run.error],
          ]}
        />
      </Card>
      <Timeline operations={run.operations} />
      {run.operations.some(({ children }) => children?.ids.length) && <Children run={run} />}
      {run.signals.length > 0 && <Signals signals={run.signals} />}
      {run.commands.length > 0 && (
        <Card
          title={words.commands}
          tools={run.commands.map(
            ({ action }) => (action === 'restart' || action === 'cancel') && changeButton(action, run),
          )}
        >
          <div class="body">
            {run.commands.map(({ action, command }) => (
              <CommandLine key={action} caption={words.conditions[action]} command={command} />
            ))}
          </div>
        </Card>
      )}
    </>
  )
}

function changeButton(action: 'restart' | 'cancel', { database, workflow, id }: RunRow): VNode {
  const words = t.workflows
  const { label, means, done } = words.changes[action]
  return dialogButton(
    label,
    <Action
      name={action}
      label={label}
      request={{ database, workflow, id }}
      result={() => <Notice tone="ok">{done}</Notice>}
    >
      <p>{means}</p>
      <Facts
        of={[
          [words.workflow, names(workflow)],
          [words.id, names(id)],
        ]}
      />
    </Action>,
  )
}

function Timeline({ operations }: Pick<RunDetail, 'operations'>): VNode {
  const words = t.workflows
  return (
    <List
      title={words.timeline}
      page={pageOf(operations, listQuery(), ({ name, error = '' }) => `${name} ${error}`)}
      keyOf={({ position }) => `${position}`}
      empty={words.noOperations}
      columns={[
        ['#', ({ position }) => position, 'number'],
        [words.operation, ({ kind, name }) => [names(name), detail(words.kinds[kind])], 'text'],
        [
          words.state,
          ({ state, failures }) => [stateOf(state), detail(failures > 0 && words.failures(failures))],
        ],
        [words.started, ({ startedMs }) => dateTime(startedMs)],
        [words.duration, durationOf, 'number'],
        [words.compensation, ({ compensation }) => (compensation ? words.compensations[compensation] : NONE)],
        [
          words.resultOrError,
          ({ result, error }) => (result ? <PrivateValue value={result} /> : (error ?? NONE)),
          'text',
        ],
      ]}
    />
  )
}

function Children({ run: { database, operations } }: { readonly run: RunDetail }): VNode {
  const words = t.workflows
  const rows = operations.flatMap(
    ({ name, children }) =>
      children?.ids.map((id) => ({ database, workflow: children.name, id, operation: name })) ?? [],
  )
  return (
    <List
      title={words.children}
      prefix="children-"
      page={pageOf(rows, listQuery('children-'), ({ id, operation }) => `${id} ${operation}`)}
      keyOf={({ id }) => id}
      columns={[
        [words.id, linkTo, 'text'],
        [words.workflow, ({ workflow }) => names(workflow), 'text'],
        [words.operation, ({ operation }) => names(operation), 'text'],
      ]}
    />
  )
}

function linkTo(run: Pick<RunRow, 'database' | 'workflow' | 'id'>): VNode {
  return <a href={urlOfRun(run)}>{names(run.id)}</a>
}

function Signals({ signals }: Pick<RunDetail, 'signals'>): VNode {
  const words = t.workflows
  return (
    <List
      title={words.signals}
      prefix="signals-"
      page={pageOf(signals, listQuery('signals-'), ({ name, key = '' }) => `${name} ${key}`)}
      keyOf={({ name, key }) => JSON.stringify([name, key])}
      columns={[
        [words.signal, ({ name, key }) => [names(name), detail(key && names(key))], 'text'],
        [words.state, ({ isRead }) => (isRead ? badge('ok', words.read) : badge('warning', words.notRead))],
        [words.sent, ({ sentMs }) => dateTime(sentMs)],
        [words.value, ({ value }) => <PrivateValue value={value} />, 'text'],
      ]}
    />
  )
}

function stateOf(state: State): VNode {
  return badge(TONES[state] ?? 'neutral', t.workflows.states[state])
}

export function stateOfRun({ state, attention, waitsFor, priority, isDelayed }: RunRow): ComponentChildren {
  return [
    stateOf(state),
    ' ',
    attention && attention !== state && badge('warning', t.workflows.attention[attention]),
    waitsFor && badge('neutral', waitsFor),
    isDelayed && badge('neutral', t.workflows.delayed),
    priority !== undefined && [' ', badge('neutral', `${t.workflows.priority} ${priority}`)],
  ]
}

function causeOf({ problem, attention, version }: RunRow): string | undefined {
  return problem ?? (attention && t.workflows.causes[attention](version))
}

function durationOf({ startedMs, endedMs }: RunOperation): ComponentChildren {
  if (endedMs === undefined) return NONE
  const ms = Math.max(0, endedMs - startedMs)
  return ms < 1_000 ? `${ms} ms` : duration(ms)
}
