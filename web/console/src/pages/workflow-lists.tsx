import type { ComponentChildren, VNode } from 'preact'
import { RUN_STATES, type RunRow, type ScheduleRow } from '../../../../src/tools/console/api.ts'
import { pageOf } from '../../../../src/tools/inspect/paging.ts'
import { useView } from '../client.ts'
import { Action, dialogButton, Field } from '../parts/action.tsx'
import { Facts, List, View } from '../parts/layout.tsx'
import { ago, badge, detail, FailureNotice, NONE, Notice, names, prose } from '../parts/text.tsx'
import { listQuery, navigate, parameter, queryString, urlOf, urlOfRun, urlWith } from '../route.ts'
import { dateTime } from '../words/format.ts'
import { t } from '../words/language.ts'
import { runColumns, stateOfRun, WORKFLOW_TABS } from './workflows.tsx'

export function RunsView(): VNode {
  const words = t.workflows
  const labels = { ...words.attention, ...words.states, ...words.waitingFor }
  const workflow = parameter('workflow')
  const state = RUN_STATES.find((each) => each === parameter('state'))
  const search = listQuery().search?.trim() || undefined
  return (
    <View title={t.pages.workflows} tabs={WORKFLOW_TABS} event={useView('runs', { workflow, state, search })}>
      {({ items, failure }) => {
        const workflows = new Set(items.flatMap((each) => each.workflows).concat(workflow ?? []))
        const runs = items.flatMap((each) => each.runs)
        return (
          <>
            <div class="filters">
              <Filter name="workflow" choices={[...workflows].sort().map((name) => [name, name])} />
              <Filter name="state" choices={RUN_STATES.map((each) => [each, labels[each]])} />
            </div>
            {failure && <FailureNotice failure={failure} />}
            {items.some(({ isPartial }) => isPartial) && (
              <Notice tone="neutral">{prose(search ? words.partialSearch : words.partial)}</Notice>
            )}
            <List
              title={t.tabs.runs}
              page={pageOf(runs, { ...listQuery(), search: '' }, ({ id }) => id)}
              keyOf={urlOfRun}
              empty={words.noRuns}
              isStacked
              columns={runColumns()}
            />
          </>
        )
      }}
    </View>
  )
}

export function SchedulesView(): VNode {
  const words = t.workflows
  return (
    <View title={t.pages.workflows} tabs={WORKFLOW_TABS} event={useView('schedules', {})}>
      {({ items, failure }) => (
        <>
          {failure && <FailureNotice failure={failure} />}
          <List
            title={t.tabs.schedules}
            page={pageOf(items, listQuery(), ({ latest }) => `${latest.workflow} ${latest.database}`)}
            keyOf={({ latest }) => `${latest.database} ${latest.workflow}`}
            empty={words.noSchedules}
            columns={[
              [words.schedule, ({ latest }) => [linkToRuns(latest), detail(names(latest.database))], 'text'],
              [words.lastTick, lastTickOf],
              [words.nextTick, nextTickOf],
              [words.lastSuccess, ({ lastSuccessMs }) => ago(lastSuccessMs)],
              [words.error, ({ latest, failed }) => latest.problem ?? failed?.problem ?? NONE, 'text'],
              [words.action, ({ latest }) => triggerButton(latest)],
            ]}
          />
        </>
      )}
    </View>
  )
}

interface FilterProps {
  /** The parameter of the URL that holds the choice. */
  readonly name: 'workflow' | 'state'
  readonly choices: readonly (readonly [value: string, label: string])[]
}

function Filter({ name, choices }: FilterProps): VNode {
  const choose = (value: string): void => navigate(urlWith({ [name]: value || undefined, page: undefined }))
  return (
    <Field label={t.workflows[name]}>
      <select
        name={name}
        value={parameter(name) ?? ''}
        onChange={(event) => choose(event.currentTarget.value)}
      >
        <option value="">{t.workflows.all}</option>
        {choices.map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
    </Field>
  )
}

function lastTickOf({ latest }: ScheduleRow): VNode {
  return (
    <>
      <a href={urlOfRun(latest)}>{dateTime(Date.parse(latest.id))}</a>
      {detail(stateOfRun(latest))}
    </>
  )
}

function nextTickOf({ nextMs, isMissed }: ScheduleRow): ComponentChildren {
  if (nextMs === undefined) return NONE
  return [dateTime(nextMs), isMissed && detail(badge('warning', t.workflows.missed))]
}

function linkToRuns({ workflow }: RunRow): VNode {
  return <a href={urlOf('runs') + queryString({ workflow })}>{names(workflow)}</a>
}

function triggerButton({ database, workflow, version }: RunRow): VNode {
  const words = t.workflows
  return dialogButton(
    words.trigger,
    <Action
      name="trigger"
      label={words.trigger}
      request={{ database, workflow }}
      result={({ id }) => (
        <Notice tone="ok">
          {words.triggered} <a href={urlOfRun({ database, workflow, id })}>{id}</a>
        </Notice>
      )}
    >
      <p>{words.triggerMeans}</p>
      <Facts
        of={[
          [words.schedule, names(workflow)],
          [t.services.version, version],
        ]}
      />
    </Action>,
  )
}
