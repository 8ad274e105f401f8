import type { ComponentChildren, VNode } from 'preact'
import type { Overview, Page, Problem, Source } from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Card, Facts, List, Table, View } from '../parts/layout.tsx'
import { badge, detail, engineUrl, link, Notice, names, prose } from '../parts/text.tsx'
import { listQuery, queryString, urlOf, urlOfRun } from '../route.ts'
import { state } from '../state.ts'
import { bytes, clock, dateTime, duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { codesText } from './calls.tsx'
import { destinationOf } from './transactions.tsx'

export function OverviewView(): VNode {
  const event = useView('overview', listQuery())
  const { sources = {}, actions = [] } = state.session ?? {}
  return (
    <View title={t.pages.overview} event={event}>
      {(overview) => (
        <>
          {overview.pending.length > 0 && (
            <Notice tone="neutral">
              {t.overview.pending(overview.pending.map((source) => t.sources[source]))}
            </Notice>
          )}
          {unknown(t.overview.unread, overview.unreadServices, (name) => link('service', name))}
          {unknown(t.overview.undecided, overview.undecidedQueues, (name) => link('queue', name))}
          {unknown(t.overview.untimed, overview.untimedSchedules, names)}
          <List
            title={t.overview.problems}
            page={overview.problems}
            isStacked
            keyOf={(problem) => `${problem.code} ${describe(problem)[0]} ${linkOf(problem)}`}
            empty={overview.pending.length > 0 ? t.loading : verdict(overview)}
            columns={[
              [t.overview.severity, ({ severity }) => badge(severity, t.overview[severity])],
              [t.overview.problem, ({ code }) => <strong>{t.problems[code]}</strong>],
              [
                t.overview.subject,
                (problem) => <a href={linkOf(problem)}>{names(describe(problem)[0])}</a>,
                'text',
              ],
              [
                t.overview.cause,
                (problem) =>
                  describe(problem)
                    .slice(1)
                    .map(
                      (text, at) =>
                        text && (
                          <p key={at} class={at > 0 ? 'detail' : ''}>
                            {text}
                          </p>
                        ),
                    ),
                'text',
              ],
            ]}
          />
          <Card title={t.overview.engines}>
            <Facts
              of={(Object.keys(t.sources) as Source[]).map((source) => {
                const flag = overview.unchecked.find((each) => each.source === source)?.flag
                const absent = flag && <span class="quiet">{prose(t.overview.unchecked(flag))}</span>
                const url = sources[source]
                return [t.sources[source], url ? engineUrl(url) : absent]
              })}
            />
          </Card>
          {actions.length > 0 && (
            <Card title={t.overview.actions}>
              <Table
                rows={actions}
                keyOf={({ atMs, command }) => `${atMs} ${command}`}
                columns={[
                  [t.overview.time, ({ atMs }) => clock(atMs)],
                  [t.action.command, ({ command }) => <code>{command}</code>, 'text'],
                  [t.overview.outcome, ({ outcome }) => outcomeOf(outcome)],
                ]}
              />
            </Card>
          )}
        </>
      )}
    </View>
  )
}

/** Names the things whose problems may be missing from the list. */
function unknown(
  text: (count: string) => string,
  { items, total, pages }: Page<string>,
  show: (name: string) => ComponentChildren,
): ComponentChildren {
  return (
    total > 0 && (
      <Notice tone="neutral">
        {text(number(total))} {items.map((name, at) => [at > 0 && ', ', show(name)])}
        {pages > 1 && ', …'}
      </Notice>
    )
  )
}

/** The headline of an empty list of problems. It is green only if nothing was left out. */
function verdict(overview: Overview): VNode {
  const { unchecked, isRegistryEmpty, unreadServices, undecidedQueues, untimedSchedules } = overview
  const words = t.overview
  // The console finds the cluster of any fenbu:// engine, so a deployment without that URL has none.
  const absent = unchecked.flatMap(({ source }) => (source === 'cluster' ? [] : t.sources[source]))
  const hasUnknown = [unreadServices, undecidedQueues, untimedSchedules].some(({ total }) => total > 0)
  const gaps = [
    isRegistryEmpty && words.emptyRegistry,
    hasUnknown && words.partlyUnknown,
    absent.length > 0 && words.notChecked(absent),
  ].filter((gap) => gap !== false)
  return (
    <div class="verdict">
      {gaps.length === 0 ? badge('ok', words.allClear) : gaps.map((gap) => badge('neutral', gap))}
      {detail(gaps.length > 0 && words.restIsClear)}
    </div>
  )
}

function outcomeOf(outcome: string): VNode {
  if (outcome !== 'done' && outcome !== 'running') return badge('critical', outcome)
  return badge(outcome === 'done' ? 'ok' : 'neutral', t.overview[outcome])
}

function linkOf({ link: to }: Problem): string {
  if (to.view === 'run') return urlOfRun(to)
  if (to.view === 'runs') return urlOf('runs') + queryString({ workflow: to.workflow, state: to.state })
  return urlOf(to.view, 'name' in to ? to.name : 'id' in to ? to.id : to.view)
}

/** The subject of a problem, its cause, and the error that an engine or the application gave. */
function describe(problem: Problem): readonly [string, ComponentChildren, (string | undefined)?] {
  const { causes } = t
  switch (problem.code) {
    case 'no-quorum':
      return [problem.groups.join(', '), causes.noQuorum(problem.reachable, problem.needed)]
    case 'source-down':
      return [
        t.sources[problem.source],
        prose(causes.sourceDown(problem.failure.flag ?? '')),
        problem.failure.message,
      ]
    case 'disk-alarm': {
      const { node, freeBytes, reserveBytes } = problem
      const hasSizes = freeBytes !== undefined && reserveBytes !== undefined
      return [node, hasSizes ? causes.diskBelow(bytes(freeBytes), bytes(reserveBytes)) : causes.disk]
    }
    case 'resource-alarm':
      return [problem.node, causes.resource(t.resources[problem.resource] ?? problem.resource)]
    case 'queue-unavailable':
      return [problem.queue, causes.outages[problem.state](problem.part)]
    case 'transaction-in-doubt':
      return [problem.id, t.reasons[problem.reason][1]]
    case 'no-provider':
      return [problem.service, problem.draining > 0 ? causes.draining(problem.draining) : causes.noInstance]
    case 'providers-unreachable':
      return [problem.service, prose(causes.unreachable(problem.count)), problem.error]
    case 'calls-failing':
    case 'calls-rejected':
      return [
        problem.service,
        causes.calls(number(problem.errors), number(problem.calls), problem.methods),
        codesText(problem),
      ]
    case 'consumer-failing':
      return [problem.queue, causes.deliveries(number(problem.errors), number(problem.deliveries))]
    case 'member-down':
      return [problem.address, causes.memberDown]
    case 'outbox-stuck':
      return [
        `${problem.database} → ${destinationOf(problem.topic)}`,
        causes.outbox(number(problem.count), duration(problem.ageMs)),
        problem.error,
      ]
    case 'runs-stalled': {
      const { database, workflow, version, limit, lack, count } = problem
      return [`${database} → ${workflow} v${version}`, causes.stalled[lack](number(count), limit)]
    }
    case 'schedule-missed':
      return [`${problem.database} → ${problem.workflow}`, causes.missed(dateTime(problem.dueMs))]
    case 'schedule-blocked':
      return [`${problem.workflow} → ${problem.id}`, causes.blocked]
    case 'schedule-failed':
      return [`${problem.workflow} → ${problem.id}`, t.workflows.tickFailed, problem.problem]
    case 'run-failed':
    case 'run-stuck':
    case 'run-overdue':
    case 'run-unread': {
      const { database, workflow, version, id, count, attention, error } = problem
      const cause = t.workflows.causes[attention](version)
      if (id !== undefined) return [`${workflow} → ${id}`, cause, error]
      return [`${database} → ${workflow} v${version}`, t.workflows.several(number(count), cause), error]
    }
    case 'no-consumer':
      return [problem.queue, causes.noConsumer(number(problem.ready))]
    case 'queue-growing':
      return [problem.queue, causes.growing(number(problem.ready), number(problem.perSecond))]
    case 'dead-letters':
      return [problem.queue, causes.deadLetters(number(problem.count))]
  }
}
