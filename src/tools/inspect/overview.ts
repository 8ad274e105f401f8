// The problems that each answer shows, and their order.
import type { BrokerAlarm, WatchedQueue } from './queues/index.ts'
import type { OutboxState } from './transactions/index.ts'
import type {
  CallHealth,
  Cluster,
  Failure,
  Problem,
  ProblemCause,
  ServiceRow,
  Source,
  TransactionRow,
} from './types.ts'

const ORDER: readonly ProblemCause['code'][] = [
  'no-quorum',
  'source-down',
  'disk-alarm',
  'resource-alarm',
  'queue-unavailable',
  'transaction-in-doubt',
  'no-provider',
  'providers-unreachable',
  'calls-failing',
  'consumer-failing',
  'member-down',
  'calls-rejected',
  'outbox-stuck',
  'run-stuck',
  'run-overdue',
  'runs-stalled',
  'schedule-missed',
  'schedule-blocked',
  'run-unread',
  'run-failed',
  'schedule-failed',
  'no-consumer',
  'queue-growing',
  'dead-letters',
]
const FIRST_WARNING = ORDER.indexOf('member-down')
/** Age from which a transaction in the middle of its commit counts as in doubt, in ms. */
const COMMIT_MS_MAX = 10_000

const VIEWS = {
  registry: 'services',
  coordination: 'locks',
  lock: 'locks',
  mq: 'queues',
  management: 'queues',
  log: 'transactions',
  outbox: 'outbox',
  workflows: 'workflows',
  cluster: 'cluster',
} as const

/** Worst first, and within one kind the largest first. */
export function worstFirst(problems: readonly Problem[]): readonly Problem[] {
  // The broker of a fenbu server reports the alarm of a member again, as that of the node `fenbu`.
  const isOfBroker = (one: Problem): boolean => one.code === 'disk-alarm' && one.node === 'fenbu'
  const hasMemberAlarm = problems.some((one) => one.code === 'disk-alarm' && !isOfBroker(one))
  return problems
    .filter((one) => !(hasMemberAlarm && isOfBroker(one)))
    .sort((a, b) => ORDER.indexOf(a.code) - ORDER.indexOf(b.code) || sizeOf(b) - sizeOf(a))
}

function sizeOf(one: Problem): number {
  if ('count' in one) return one.count
  if ('errors' in one) return one.errors
  return 'ready' in one ? one.ready : 0
}

/** The text that a search examines: the kind of a problem in words, its names and its error. */
export function problemText({ code, severity: _severity, link: _link, ...cause }: Problem): string {
  const values = 'failure' in cause ? [cause.source, cause.failure.message] : Object.values(cause).flat()
  const errorCodes = 'codes' in cause ? cause.codes.map((one) => one.code) : []
  return [
    code.replaceAll('-', ' '),
    ...errorCodes,
    ...values.filter((value) => typeof value === 'string'),
  ].join('\n')
}

export function sourceProblem(source: Source, failure: Failure): Problem {
  return problem({ code: 'source-down', source, failure }, { view: VIEWS[source] })
}

export function clusterProblems({ members, groups }: Cluster): readonly Problem[] {
  const causes: ProblemCause[] = []
  const leaderless = groups.filter(({ leader }) => leader === undefined)
  if (leaderless.length > 0) {
    const { reachable, needed } = leaderless[0]!
    causes.push({ code: 'no-quorum', groups: leaderless.map(({ name }) => name), reachable, needed })
  }
  for (const { address, isReachable, isConnected, alarms, disk } of members) {
    // Behind a tunnel, the console may reach only one member.
    if (!isReachable && !isConnected) causes.push({ code: 'member-down', address })
    causes.push(...alarms.map((resource) => alarmCause({ node: address, resource }, disk)))
  }
  return causes.map((cause) => problem(cause, { view: 'cluster' }))
}

export function brokerProblems(alarms: readonly BrokerAlarm[]): readonly Problem[] {
  return alarms.map((alarm) => problem(alarmCause(alarm), { view: 'queues' }))
}

export function serviceProblems(services: readonly ServiceRow[]): readonly Problem[] {
  return services
    .filter(({ up }) => up === 0)
    .map(({ name, draining }) =>
      problem({ code: 'no-provider', service: name, draining }, { view: 'service', name }),
    )
}

export function callProblems({ failing, unreachable }: CallHealth): readonly Problem[] {
  return [...unreachable, ...failing].map((cause) => problem(cause, { view: 'service', name: cause.service }))
}

export function queueProblems(queues: readonly WatchedQueue[]): readonly Problem[] {
  return queues.flatMap(
    ({ row: { name: queue, ready, consumers, dead, growth = 0, outage }, isGrowing, isStream, failing }) => {
      const causes: ProblemCause[] = dead > 0 ? [{ code: 'dead-letters', queue, count: dead }] : []
      if (outage) causes.push({ code: 'queue-unavailable', queue, ...outage })
      if (failing) causes.push({ code: 'consumer-failing', queue, ...failing })
      if (!isStream && ready > 0 && consumers === 0) causes.push({ code: 'no-consumer', queue, ready })
      else if (!isStream && isGrowing) causes.push({ code: 'queue-growing', queue, ready, perSecond: growth })
      return causes.map((cause) => problem(cause, { view: 'queue', name: queue }))
    },
  )
}

/** Every commit passes through some of these states, and a saga may run for long, so not each row is a problem. */
export function transactionProblems(
  rows: readonly (TransactionRow & { readonly ageMs: number })[],
): readonly Problem[] {
  return rows
    .filter(({ reason, databases, error, ageMs }) => {
      if (reason === 'under-way') return databases.length > 0 && ageMs > COMMIT_MS_MAX
      const isPassing = ['committed', 'confirming', 'compensating', 'called'].includes(reason)
      return !isPassing || error !== undefined || ageMs > COMMIT_MS_MAX
    })
    .map(({ id, reason, sinceMs }) =>
      problem(
        { code: 'transaction-in-doubt', id, reason, ...(sinceMs !== undefined && { sinceMs }) },
        { view: 'transaction', id },
      ),
    )
}

export function outboxProblems({ topics, failure }: OutboxState): readonly Problem[] {
  const stuck = topics.map((topic) => problem({ code: 'outbox-stuck', ...topic }, { view: 'outbox' }))
  return failure ? [sourceProblem('outbox', failure), ...stuck] : stuck
}

function alarmCause(
  { node, resource }: BrokerAlarm,
  disk?: Cluster['members'][number]['disk'],
): ProblemCause {
  // RabbitMQ names it `disk space`.
  return resource === 'disk' || resource === 'disk space'
    ? { code: 'disk-alarm', node, ...disk }
    : { code: 'resource-alarm', node, resource }
}

export function problem(cause: ProblemCause, link: Problem['link']): Problem {
  return { ...cause, severity: ORDER.indexOf(cause.code) < FIRST_WARNING ? 'critical' : 'warning', link }
}
