import type { ComponentChildren, VNode } from 'preact'
import type { Problem, Source } from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Card, Facts, List, Table, View } from '../parts/layout.tsx'
import { badge, engineUrl, link, Notice, names, prose } from '../parts/text.tsx'
import { listQuery, urlOf, urlOfRun } from '../route.ts'
import { state } from '../state.ts'
import { bytes, clock, duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { codesText } from './calls.tsx'

export function OverviewView(): VNode {
  const event = useView('overview', listQuery())
  const { sources = {}, actions = [] } = state.session ?? {}
  return (
    <View title={t.pages.overview} event={event}>
      {({ problems, unchecked, pending, unreadServices, undecidedQueues }) => (
        <>
          {pending.length > 0 && (
            <Notice tone="neutral">{t.overview.pending(pending.map((source) => t.sources[source]))}</Notice>
          )}
          {unreadServices.total > 0 && (
            <Notice tone="neutral">
              {t.overview.unread(number(unreadServices.total))}{' '}
              {unreadServices.items.map((name, at) => [at > 0 && ', ', link('service', name)])}
              {unreadServices.pages > 1 && ', …'}
            </Notice>
          )}
          {undecidedQueues.total > 0 && (
            <Notice tone="neutral">
              {t.overview.undecided(number(undecidedQueues.total))}{' '}
              {undecidedQueues.items.map((name, at) => [at > 0 && ', ', link('queue', name)])}
              {undecidedQueues.pages > 1 && ', …'}
            </Notice>
          )}
          <List
            title={t.overview.problems}
            page={problems}
            keyOf={(problem) => `${problem.code} ${describe(problem)[0]} ${linkOf(problem)}`}
            empty={pending.length > 0 ? t.loading : verdict(unreadServices.total + undecidedQueues.total)}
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
                const flag = unchecked.find((each) => each.source === source)?.flag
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

function verdict(unknown: number): VNode {
  return unknown > 0 ? badge('neutral', t.overview.partlyUnknown) : badge('ok', t.overview.allClear)
}

function outcomeOf(outcome: string): VNode {
  if (outcome !== 'done' && outcome !== 'running') return badge('critical', outcome)
  return badge(outcome === 'done' ? 'ok' : 'neutral', t.overview[outcome])
}

function linkOf({ link: to }: Problem): string {
  if (to.view === 'run') return urlOfRun(to)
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
        `${problem.database} → ${problem.topic}`,
        causes.outbox(number(problem.count), duration(problem.ageMs)),
        problem.error,
      ]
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
