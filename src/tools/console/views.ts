import * as inspect from '../inspect/index.ts'
import {
  type Inspector,
  inspectError,
  type ListQuery,
  type Problem,
  pageOf,
  type Source,
} from '../inspect/index.ts'
import { PAGE_SIZE_MAX, RUN_STATES, type ViewEvent, type ViewName, type Views } from './api.ts'
import type { Fields } from './fields.ts'
import type { Poll, Polls, Reading } from './polls.ts'

/** A view with its query. */
export interface View<Data = Views[ViewName]['data']> {
  readonly polls: readonly Poll[]
  /** Gets the last reading of each poll, of which at least one has answered. May throw. */
  render(readings: readonly (Reading | undefined)[]): Reading<Data>
}

type ViewTable = { readonly [Name in ViewName]: (fields: Fields) => View<Views[Name]['data']> }

const SERVICES_KEY = 'services'
const CALLS_KEY = 'calls'
const SCHEDULES_KEY = 'schedules'
const QUEUES_KEY = 'queues'
/** Number of services, queues and schedules of an unknown state that the overview names. */
const UNREAD_SHOWN = 10
/** Counting reads every unfinished run of the workflows, so its polls pause much longer than the others. */
const COUNTS_PAUSE_FACTOR = 100

/** The views by name. Each function validates its query. */
export function viewsOf(inspector: Inspector): ViewTable {
  const services = poll(SERVICES_KEY, 'registry', (signal) => inspector.services(signal))
  // A poll of its own, so that a silent instance delays neither the list of services nor the other problems.
  const calls = poll(CALLS_KEY, 'registry', (signal) => inspector.callHealth(signal))
  const queues = poll(QUEUES_KEY, 'management', (signal) => inspector.queues(signal))
  const alarms = poll('alarms', 'management', (signal) => inspector.brokerAlarms(signal))
  const transactions = poll('transactions', 'log', (signal) => inspector.transactions(signal))
  const outbox = poll('outbox', 'outbox', (signal) => inspector.outbox(signal))
  const runGroups = poll('run groups', 'workflows', (signal) => inspector.runGroups(signal))
  const schedules = poll(SCHEDULES_KEY, 'workflows', (signal) => inspector.schedules(signal))
  const runCounts = {
    ...poll('run counts', 'workflows', (signal) => inspector.runCounts(signal)),
    pauseFactor: COUNTS_PAUSE_FACTOR,
  }
  const stalledRuns = {
    ...poll('stalled runs', 'workflows', (signal) => inspector.stalledRuns(signal)),
    pauseFactor: COUNTS_PAUSE_FACTOR,
  }
  const locks = poll('locks', 'lock', (signal) => inspector.locks(signal))
  const cluster = { ...poll('cluster', 'cluster', () => inspector.cluster()), isCheap: true }
  const checks = [
    check(cluster, inspect.clusterProblems),
    check(services, inspect.serviceProblems),
    check(calls, inspect.callProblems),
    check(queues, inspect.queueProblems),
    check(alarms, inspect.brokerProblems),
    check(transactions, ({ rows }) => inspect.transactionProblems(rows)),
    check(outbox, inspect.outboxProblems),
    check(runGroups, inspect.runProblems),
    check(stalledRuns, inspect.stallProblems),
    check(schedules, inspect.scheduleProblems),
  ]
  // The remaining engines have no problems but their absence. One that another check reaches is not asked twice.
  const addressOf = (source: Source): string | undefined => inspect.addressOf(inspector.settings, source)
  const probes = [
    poll('tree', 'coordination', (signal) => inspector.probeTree(signal)),
    poll('broker', 'mq', (signal) => inspector.probeBroker(signal)),
    locks,
  ]
  for (const probe of probes as readonly Poll[]) {
    const address = addressOf(probe.source)
    if (address !== undefined && !checks.some(({ source }) => addressOf(source) === address))
      checks.push(check(probe, () => []))
  }
  return {
    overview: (fields) => overview(checks, listQuery(fields), (source) => addressOf(source) !== undefined),
    services: (fields) =>
      listView(fields, services, (rows, query) => pageOf(rows, query, ({ name }) => name)),
    service(fields) {
      const [name, query] = [fields.text('name'), listQuery(fields)]
      return single(
        poll(JSON.stringify(['service', name, query]), 'registry', (signal) =>
          inspector.service(name, query, signal),
        ),
        (one) => one,
      )
    },
    queues(fields) {
      const { sort = 'name' } = fields.optional('sort', (name) =>
        fields.oneOf(name, ['name', 'ready', 'dead']),
      )
      return listView(fields, queues, (all, query) => {
        const rows = all.map(({ row }) => row)
        return pageOf(
          sort === 'name' ? rows : rows.sort((a, b) => b[sort] - a[sort]),
          query,
          ({ name }) => name,
        )
      })
    },
    queue(fields) {
      const name = fields.text('name')
      return listView(fields, queues, (all, query) => {
        const queue = found(
          all.find(({ row }) => row.name === name),
          `queue ${JSON.stringify(name)} does not exist`,
        )
        return {
          ...queue.row,
          parts: pageOf(queue.parts, query, (part) => part.name),
          history: inspector.queueMonitor.historyOf(queue),
        }
      })
    },
    transactions: (fields) =>
      listView(fields, transactions, ({ rows, databasesLeftOut }, query) => ({
        ...pageOf(rows, query, ({ id, databases, steps, error = '' }) =>
          [id, ...databases, ...steps, error].join(' '),
        ),
        databasesLeftOut,
      })),
    transaction(fields) {
      const id = fields.text('id')
      return single(
        poll(`transaction ${id}`, 'log', (signal) => inspector.transaction(id, signal)),
        (one) => found(one, `${id} is not in doubt: it is finished in these databases, or unknown to them`),
      )
    },
    outbox: (fields) =>
      listView(fields, outbox, ({ events, topics, ...totals }, query) => ({
        ...pageOf(events, query, ({ messageId, database, topic, key = '', error = '' }) =>
          [messageId, database, topic, key, error].join(' '),
        ),
        ...totals,
        unlisted: Math.max(0, topics.reduce((sum, { count }) => sum + count, 0) - events.length),
      })),
    workflows: (fields) => workflows(runGroups, runCounts, listQuery(fields)),
    runs(fields) {
      const query = {
        ...fields.optional('workflow', fields.text),
        ...fields.optional('state', (name) => fields.oneOf(name, RUN_STATES)),
        ...fields.optional('search', fields.text),
      }
      return single(
        poll(JSON.stringify(['runs', query]), 'workflows', (signal) => inspector.runs(query, signal)),
        (one) => one,
      )
    },
    schedules: () => single(schedules, (one) => one),
    run(fields) {
      const query = {
        id: fields.text('id'),
        ...fields.optional('workflow', fields.text),
        ...fields.optional('database', fields.text),
      }
      return single(
        poll(JSON.stringify(['run', query]), 'workflows', (signal) => inspector.runsWithId(query, signal)),
        (one) => one,
      )
    },
    locks: (fields) =>
      listView(fields, locks, (rows, query) =>
        pageOf(rows.flatMap(rowsOfHolders), query, ({ name, holders }) =>
          [name, ...holders.map(({ process, session, id }) => process ?? session ?? id)].join(' '),
        ),
      ),
    znode(fields) {
      const [{ path = '/' }, query] = [fields.optional('path', fields.text), listQuery(fields)]
      if (!path.startsWith('/'))
        throw inspectError('INSPECT_NOT_FOUND', 'the path of a znode starts with a slash')
      return single(
        poll(JSON.stringify(['znode', path, query]), 'coordination', (signal) =>
          inspector.znode(path, query, signal),
        ),
        (one) => found(one, `the znode ${path} does not exist`),
      )
    },
    cluster: () => single(cluster, (one) => one),
  }
}

/** Calls the listener after each reading, with true once all polls have answered. Returns a function that ends this. */
export function watchView(
  polls: Polls,
  view: View,
  listener: (event: ViewEvent, isComplete: boolean) => void,
): () => void {
  const readings: (Reading | undefined)[] = view.polls.map(() => undefined)
  let isStarted = false
  const publish = (): void => listener(eventOf(view, readings), !readings.includes(undefined))
  const ends = view.polls.map((each, at) =>
    polls.watch(each, (reading) => {
      readings[at] = reading
      if (isStarted) publish()
    }),
  )
  isStarted = true
  // Without a source, the overview is complete at once.
  if (readings.length === 0 || readings.some((reading) => reading !== undefined)) publish()
  return () => {
    for (const end of ends) end()
  }
}

function eventOf(view: View, readings: readonly (Reading | undefined)[]): ViewEvent {
  try {
    const result = view.render(readings)
    return 'failure' in result
      ? { type: 'failed', ...result }
      : { type: 'data', atMs: result.atMs, data: result.value }
  } catch (error) {
    return { type: 'failed', failure: inspect.failureOf(error) }
  }
}

interface Check extends Poll {
  problemsOf(value: unknown): readonly Problem[]
}

function overview(
  all: readonly Check[],
  query: ListQuery,
  isConfigured: (source: Source) => boolean,
): View<inspect.Overview> {
  const checks = all.filter(({ source }) => isConfigured(source))
  const sourcesOf = (some: readonly Check[]): readonly Source[] => [
    ...new Set(some.map(({ source }) => source)),
  ]
  const unchecked = sourcesOf(all.filter((one) => !checks.includes(one))).map((source) => ({
    source,
    flag: inspect.flagOf(source),
  }))
  return {
    polls: checks,
    render(readings) {
      const found = checks.flatMap(({ source, problemsOf }, at) => {
        const reading = readings[at]
        if (reading === undefined) return []
        return 'failure' in reading
          ? inspect.sourceProblem(source, reading.failure)
          : problemsOf(reading.value)
      })

      // Several checks read the same source, whose failure is listed once.
      const down = new Set<Source>()
      const problems = found.filter(
        (one) => one.code !== 'source-down' || (!down.has(one.source) && down.add(one.source)),
      )
      const page = pageOf(inspect.worstFirst(problems), query, inspect.problemText)

      const valueAt = (wanted: string): unknown => {
        const reading = readings[checks.findIndex(({ key }) => key === wanted)]
        return reading && 'value' in reading ? reading.value : undefined
      }
      const unread = (valueAt(CALLS_KEY) as inspect.CallHealth | undefined)?.unread ?? []
      const queues = (valueAt(QUEUES_KEY) ?? []) as readonly inspect.WatchedQueue[]
      const undecided = queues.flatMap(({ row, mayBeFailing }) => (mayBeFailing ? row.name : []))
      const schedules =
        (valueAt(SCHEDULES_KEY) as inspect.Answers<inspect.ScheduleRow> | undefined)?.items ?? []
      const untimed = schedules.flatMap(({ latest, nextMs }) => (nextMs === undefined ? latest.workflow : []))
      const services = valueAt(SERVICES_KEY) as readonly inspect.ServiceRow[] | undefined
      return {
        atMs: oldestMs(readings),
        value: {
          problems: page,
          unchecked,
          unreadServices: pageOf(unread, { pageSize: UNREAD_SHOWN }, (name) => name),
          undecidedQueues: pageOf(undecided, { pageSize: UNREAD_SHOWN }, (name) => name),
          untimedSchedules: pageOf(untimed, { pageSize: UNREAD_SHOWN }, (name) => name),
          isRegistryEmpty: services?.length === 0,
          pending: sourcesOf(checks.filter((_, at) => readings[at] === undefined)),
        },
      }
    },
  }
}

/** A slow or failed count does not hold back the runs that need attention. */
function workflows(
  runGroups: Poll<inspect.Answers<inspect.RunGroup>>,
  runCounts: Poll<inspect.Answers<inspect.VersionRow>>,
  query: ListQuery,
): View<inspect.WorkflowList> {
  const textOf = ({ id, workflow, database, problem = '' }: inspect.RunRow): string =>
    [id, workflow, database, problem].join(' ')
  return {
    polls: [runGroups, runCounts],
    render(readings) {
      const groups = readings[0] as Reading<inspect.Answers<inspect.RunGroup>> | undefined
      const counts = readings[1] as Reading<inspect.Answers<inspect.VersionRow>> | undefined
      if (groups && 'failure' in groups) return groups

      const found = groups?.value.items ?? []
      const counted: Partial<inspect.Answers<inspect.VersionRow>> | undefined =
        counts && 'value' in counts ? counts.value : counts
      return {
        atMs: oldestMs(readings),
        value: {
          runs:
            groups &&
            pageOf(
              found.flatMap(({ runs }) => runs),
              query,
              textOf,
            ),
          unlisted: found.reduce((sum, { count, runs }) => sum + Math.max(0, count - runs.length), 0),
          counts: counted?.items,
          failure: groups?.value.failure ?? counted?.failure,
        },
      }
    },
  }
}

function oldestMs(readings: readonly (Reading | undefined)[]): number {
  return Math.min(Date.now(), ...readings.flatMap((one) => (one && 'atMs' in one ? one.atMs : [])))
}

/** A read lock or a semaphore can have any number of holders. With one row for each, they are paged too. */
function rowsOfHolders(lock: inspect.LockRow): readonly inspect.LockRow[] {
  return lock.holders.length > 1 ? lock.holders.map((holder) => ({ ...lock, holders: [holder] })) : [lock]
}

function poll<Value>(key: string, source: Source, read: Poll<Value>['read']): Poll<Value> {
  return { key, source, read }
}

function check<Value>(asked: Poll<Value>, problemsOf: (value: Value) => readonly Problem[]): Check {
  return { ...asked, problemsOf }
}

function single<Value, Data>(asked: Poll<Value>, render: (value: Value) => Data): View<Data> {
  return {
    polls: [asked],
    render: ([reading]) =>
      'failure' in reading! ? reading : { ...reading!, value: render(reading!.value as Value) },
  }
}

function listView<Value, Data>(
  fields: Fields,
  asked: Poll<Value>,
  render: (value: Value, query: ListQuery) => Data,
): View<Data> {
  const query = listQuery(fields)
  return single(asked, (value) => render(value, query))
}

function listQuery(fields: Fields): ListQuery {
  return {
    ...fields.optional('search', fields.text),
    ...fields.optional('page', fields.count),
    ...fields.optional('pageSize', (name) => fields.count(name, PAGE_SIZE_MAX)),
  }
}

function found<Value>(value: Value | undefined, otherwise: string): Value {
  if (value === undefined) throw inspectError('INSPECT_NOT_FOUND', otherwise)
  return value
}
