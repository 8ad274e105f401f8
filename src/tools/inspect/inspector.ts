import type { CoordinationClient } from '../../coordination/shared.ts'
import type { Rule } from '../../governance/index.ts'
import type { RuleStore } from '../../governance/internal.ts'
import { openRuleStore, ruleStore, selects } from '../../governance/internal.ts'
import type { TransferPlan } from '../../mq/admin/index.ts'
import type { MqClient } from '../../mq/index.ts'
import { parseMqUrl } from '../../mq/internal.ts'
import { unlessCode } from '../../platform/base/index.ts'
import type { Registry } from '../../registry/index.ts'
import { openRegistries } from '../../registry/internal.ts'
import { listInDoubt } from '../../transaction/index.ts'
import { databasesLeftOut } from '../../transaction/internal.ts'
import { type WorkflowOperator, withDeadline } from '../../workflow/internal.ts'
import { cliError } from './cli-errors.ts'
import { ClusterMonitor } from './cluster/index.ts'
import { checkChroot, KeptClients, openBroker, openTargets, openTree, withOwn } from './connections.ts'
import { askEach, STATEMENT_MS_MAX, targetsOf } from './databases.ts'
import { inspectError } from './errors.ts'
import { listLocks, openLocks } from './locks.ts'
import {
  type BrokerAlarm,
  listAlarms,
  listQueues,
  type ManagementOptions,
  QueueMonitor,
  readDeadLetters,
  replayDeadLetters,
  type WatchedQueue,
} from './queues/index.ts'
import {
  callMethod,
  createCaller,
  describeInstances,
  failingService,
  forProbes,
  instancesOf,
  type ProviderAccess,
  readRecentCalls,
  ServiceList,
  serviceCalls,
  unreachableService,
} from './services/index.ts'
import {
  failureOf,
  type InspectSettings,
  notConfigured,
  ownTargetsOf,
  timeoutFor,
  tlsFor,
  urlsOf,
} from './settings.ts'
import {
  type DatabaseTarget,
  describeTransaction,
  type OutboxState,
  openOutboxDatabase,
  readOutbox,
  resolveTransaction,
  retryEvents,
  transactionRow,
} from './transactions/index.ts'
import type * as Types from './types.ts'
import { shownValue } from './values.ts'
import {
  findRuns,
  openWorkflowTable,
  readRunGroups,
  readSchedules,
  searchRuns,
  targetFlags,
} from './workflows/index.ts'
import { readZnode } from './znodes.ts'

type Signal = AbortSignal | undefined

export interface InDoubtList {
  /** Oldest first. `ageMs` is at least the time since this inspector first listed the transaction. */
  readonly rows: readonly (Types.TransactionRow & { readonly ageMs: number })[]
  readonly databasesLeftOut: readonly string[]
}

/** Time limit of an action of many requests, as a multiple of the limit of one. A replay has limits of its own. */
const ACTION_TIMEOUTS = 12

/**
 * The questions and actions of an operator, on one deployment. A question changes nothing; it resolves with undefined for a
 * thing that does not exist. Each method rejects with `INSPECT_NOT_CONFIGURED` if its engine has no URL.
 */
export class Inspector {
  readonly settings: InspectSettings
  readonly queueMonitor: QueueMonitor = new QueueMonitor()
  readonly #clients = new KeptClients()
  readonly #services = new ServiceList()
  readonly #cluster = new ClusterMonitor()
  /** The time at which each in-doubt transaction was first listed. */
  #listedMs: ReadonlyMap<string, number> = new Map()

  constructor(settings: InspectSettings) {
    this.settings = settings
  }

  /** Includes the services that a rule names, and those that had a provider within the last hour. */
  async services(signal?: AbortSignal): Promise<readonly Types.ServiceRow[]> {
    // The page of a service reports it if the rules cannot be read.
    const rules = this.#rules(signal).catch(() => undefined)
    return await this.#withRegistry(signal, async (registry) => {
      const named = (await rules)?.rules.flatMap(({ service = '*' }) =>
        service.endsWith('*') ? [] : service,
      )
      return await this.#services.read(registry, named ?? [], this.#registryMs)
    })
  }

  async service(name: string, query: Types.ListQuery, signal?: AbortSignal): Promise<Types.ServiceDetail> {
    const instances = await this.#withRegistry(signal, (registry) =>
      instancesOf(registry, [name], this.#registryMs),
    )
    const applies = ({ service = '*' }: Rule): boolean =>
      selects({ service }, { side: 'consumer', service: name, method: '', group: '' })
    const [described, [reading], rules] = await Promise.all([
      describeInstances(instances, query, this.#probeAccess),
      readRecentCalls(instances, this.#probeAccess, signal),
      this.#rules(signal).then(
        ({ version, rules }) => ({
          version,
          items: rules.filter(applies).map((rule) => shownValue(JSON.stringify(rule, null, 2))),
        }),
        (error: unknown) => ({ failure: failureOf(error, 'coordination') }),
      ),
    ])
    return { name, ...described, calls: serviceCalls(reading), rules }
  }

  /** Asks the instances of all services for their recent calls. */
  async callHealth(signal?: AbortSignal): Promise<Types.CallHealth> {
    const timeoutMs = this.#registryMs
    const instances = await this.#withRegistry(signal, async (registry) =>
      instancesOf(registry, await registry.services({ timeoutMs }), timeoutMs),
    )
    const readings = await readRecentCalls(instances, this.#probeAccess, signal)
    return {
      failing: readings.flatMap((reading) => failingService(reading) ?? []),
      unreachable: readings.flatMap((reading) => unreachableService(reading) ?? []),
      unread: readings.flatMap(({ service, unread }) => (unread.length > 0 ? service : [])).sort(),
    }
  }

  /** The queues of the virtual host of `mq`, or else of `/`. */
  async queues(signal?: AbortSignal): Promise<readonly WatchedQueue[]> {
    const [mq] = this.settings.urls.mq ?? []
    const virtualHost = mq === undefined ? '/' : parseMqUrl(mq).virtualHost
    // A long list takes longer than other requests, so only the signal limits a poll.
    const timeoutMs = signal ? Number.POSITIVE_INFINITY : this.settings.timeoutMs
    const groups = await this.#withManagement(signal, (url, options) =>
      listQueues(url, virtualHost, { ...options, timeoutMs }),
    )
    return this.queueMonitor.record(groups, Date.now())
  }

  brokerAlarms(signal?: AbortSignal): Promise<readonly BrokerAlarm[]> {
    return this.#withManagement(signal, listAlarms)
  }

  transactions(signal?: AbortSignal): Promise<InDoubtList> {
    return this.#clients.use(
      'log',
      () => openTargets(this.settings),
      async (targets) => {
        const found = await listInDoubt(targets)
        const nowMs = Date.now()
        const listedMs = new Map(found.map(({ gid }) => [gid, this.#listedMs.get(gid) ?? nowMs]))
        this.#listedMs = listedMs
        const rows = found.map((each) => ({
          ...transactionRow(each),
          ageMs: nowMs - Math.min(each.sinceMs ?? nowMs, listedMs.get(each.gid)!),
        }))
        return { rows, databasesLeftOut: await databasesLeftOut(targets) }
      },
      signal,
    )
  }

  transaction(id: string, signal?: AbortSignal): Promise<Types.TransactionDetail | undefined> {
    return this.#clients.use(
      'log',
      () => openTargets(this.settings),
      (targets) => describeTransaction(targets, id),
      signal,
    )
  }

  /** The events that have failed or are overdue. Rejects only if no database answers. */
  async outbox(signal?: AbortSignal): Promise<OutboxState> {
    const { outboxes, schema } = this.settings
    const read = (target: DatabaseTarget, signal: AbortSignal): Promise<readonly OutboxState[]> =>
      this.#clients.use(
        `outbox ${target.name}`,
        () => openOutboxDatabase(target, schema, STATEMENT_MS_MAX),
        async (database) => {
          // A database of transactions or of an engine need not have an outbox.
          const events = await unlessCode(
            database.events(),
            ...(outboxes.includes(target) ? [] : ['ENGINE_TABLE_MISSING']),
          )
          return events ? [await readOutbox(target.name, events)] : []
        },
        signal,
      )
    const { items: found, failure } = await askEach(
      'outbox',
      targetsOf(this.settings, 'outbox'),
      read,
      signal,
    )
    return {
      ...(failure && { failure }),
      events: found.flatMap(({ events }) => events).sort((a, b) => b.ageMs - a.ageMs),
      topics: found.flatMap(({ topics }) => topics),
      waiting: found.reduce((sum, { waiting }) => sum + waiting, 0),
    }
  }

  /** The runs of workflows that are stuck or overdue, have left a signal unread, or have just failed. */
  runGroups(signal?: AbortSignal): Promise<Types.Answers<Types.RunGroup>> {
    return this.#withWorkflows(signal, (operator, { name }, limit) => readRunGroups(name, operator, limit))
  }

  runCounts(signal?: AbortSignal): Promise<Types.Answers<Types.VersionRow>> {
    return this.#withWorkflows(signal, async (operator, { name: database }, limit) =>
      (await operator.counts(limit)).map((count) => ({ database, ...count })),
    )
  }

  stalledRuns(signal?: AbortSignal): Promise<Types.Answers<Types.StalledRuns>> {
    return this.#withWorkflows(signal, async (operator, { name: database }, limit) =>
      (await operator.stalled(limit)).map(({ name: workflow, version, limit, lack, runs: count }) => ({
        database,
        workflow,
        version,
        limit,
        lack,
        count,
      })),
    )
  }

  runs(query: Types.RunsQuery, signal?: AbortSignal): Promise<Types.Answers<Types.RunSearch>> {
    return this.#withWorkflows(signal, async (operator, { name }, limit) => [
      await searchRuns(name, operator, query, limit),
    ])
  }

  schedules(signal?: AbortSignal): Promise<Types.Answers<Types.ScheduleRow>> {
    return this.#withWorkflows(signal, (operator, { name }, limit) => readSchedules(name, operator, limit))
  }

  /** Runs an action on the workflows of one database, with a connection of its own. */
  changeRuns<Result>(
    database: string,
    change: (operator: WorkflowOperator, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    return withOwn(
      openWorkflowTable(this.workflowsNamed(database), this.settings.schema, this.#actionMs),
      (table) => withDeadline(database, async (signal) => change(await table.operator(), signal)),
    )
  }

  /** Throws `INSPECT_NOT_FOUND`. */
  workflowsNamed(name: string): DatabaseTarget {
    const target = targetsOf(this.settings, 'workflows').find((each) => each.name === name)
    if (target === undefined) throw inspectError('INSPECT_NOT_FOUND', `no database has the name ${name}`)
    return target
  }

  runsWithId(
    query: Types.RunQuery,
    signal?: AbortSignal,
  ): Promise<Types.Answers<Types.RunRow | Types.RunDetail>> {
    return this.#withWorkflows(
      signal,
      (operator, target, limit) =>
        findRuns(target.name, operator, query, targetFlags(target, this.settings.schema), limit),
      query.database,
    )
  }

  /** Rejects unless the broker opens a channel. Its management API may answer although it does not. */
  probeBroker(signal?: AbortSignal): Promise<void> {
    const open = async (): Promise<MqClient> => openBroker(this.settings)
    return this.#clients.use('mq', open, async (client) => (await client.channel()).close(), signal)
  }

  /** Rejects unless the servers of the znodes answer. */
  async probeTree(signal?: AbortSignal): Promise<void> {
    await this.#withTree(signal, (client) => unlessCode(client.exists('/'), 'COORDINATION_NO_AUTH'))
  }

  locks(signal?: AbortSignal): Promise<readonly Types.LockRow[]> {
    return this.#clients.use('lock', () => openLocks(this.settings), listLocks, signal)
  }

  znode(path: string, query: Types.ListQuery, signal?: AbortSignal): Promise<Types.Znode | undefined> {
    return this.#withTree(signal, (client) => readZnode(client, path, query))
  }

  async cluster(): Promise<Types.Cluster> {
    const { clusterCredentials: credentials = {}, timeoutMs } = this.settings
    return await this.#cluster.read(urlsOf(this.settings, 'cluster'), { credentials, timeoutMs })
  }

  call(request: Types.CallRequest, signal: AbortSignal): Promise<Types.CallResult> {
    const { timeoutMs, isDubbo } = this.settings
    const options = { ...this.#providerAccess, dubbo: isDubbo ? {} : undefined }
    return withOwn(this.#openRegistry(), async (registry) => {
      // The search for a server of the registry must not use up the call's time.
      await instancesOf(registry, [request.service], this.#registryMs)
      return await withOwn(createCaller(registry, options), (caller) =>
        callMethod(caller, request, timeoutMs, signal),
      )
    })
  }

  async readDeadLetters(queue: string, count: number): Promise<Types.DeadLetters> {
    const { timeoutMs } = this.settings
    return await withOwn(
      openBroker(this.settings),
      (client) => readDeadLetters(client, queue, count, timeoutMs),
      this.#actionMs,
    )
  }

  async replay(
    request: Types.ReplayRequest,
    onProgress: TransferPlan['onProgress'],
    signal: AbortSignal,
  ): Promise<Types.ReplayResult> {
    return await withOwn(openBroker(this.settings), (source) =>
      withOwn(openBroker(this.settings), (target) =>
        replayDeadLetters([source, target], request, onProgress, signal),
      ),
    )
  }

  resolve(request: Types.ResolveRequest): Promise<Types.ResolveResult> {
    return withOwn(
      openTargets(this.settings),
      ({ log, databases, schema }) => resolveTransaction({ log, databases, schema }, request),
      this.#actionMs,
    )
  }

  /** Resolves with the number of events that are due now. An unknown id changes nothing, also for the other ids. */
  async retry({ database, messageIds }: Types.RetryRequest): Promise<number> {
    return await withOwn(
      openOutboxDatabase(this.outboxNamed(database), this.settings.schema, this.#actionMs),
      async (opened) => {
        const events = await opened.events()
        const found = await events.list({ messageIds, hasFailed: messageIds === undefined })
        const missing = messageIds?.find((id) => !found.some(({ messageId }) => messageId === id))
        if (missing !== undefined)
          throw inspectError(
            'INSPECT_NOT_FOUND',
            `${database} has no event ${missing}; it may have been published`,
          )
        return await retryEvents(events, found)
      },
      this.#actionMs,
    )
  }

  /** Throws `INSPECT_NOT_FOUND`. */
  outboxNamed(name: string): DatabaseTarget {
    const target = targetsOf(this.settings, 'outbox').find((each) => each.name === name)
    if (target === undefined) throw inspectError('INSPECT_NOT_FOUND', `no database has the name ${name}`)
    return target
  }

  close(): Promise<void> {
    return this.#clients.close()
  }

  get #registryMs(): number {
    return timeoutFor(this.settings, urlsOf(this.settings, 'registry')[0])
  }

  get #actionMs(): number {
    return ACTION_TIMEOUTS * this.settings.timeoutMs
  }

  get #providerAccess(): ProviderAccess {
    const { timeoutMs, hasTlsProviders, tls = {}, providerCredentials: credentials } = this.settings
    return { timeoutMs, tls: hasTlsProviders ? tls : undefined, credentials }
  }

  /** Undefined for Dubbo providers, which have no built-in services to ask. */
  get #probeAccess(): ProviderAccess | undefined {
    return this.settings.isDubbo ? undefined : forProbes(this.#providerAccess)
  }

  /** Asks each database that has workflows, or only the one with the name `database`. */
  async #withWorkflows<Item>(
    signal: Signal,
    read: (
      operator: WorkflowOperator,
      target: DatabaseTarget,
      signal: AbortSignal,
    ) => Promise<readonly Item[]>,
    database?: string,
  ): Promise<Types.Answers<Item>> {
    const { settings } = this
    const targets =
      database === undefined ? targetsOf(settings, 'workflows') : [this.workflowsNamed(database)]

    const ask = (target: DatabaseTarget, limit: AbortSignal): Promise<readonly Item[]> =>
      this.#clients.use(
        `workflows ${target.name}`,
        () => openWorkflowTable(target, settings.schema, STATEMENT_MS_MAX),
        async (table) => {
          const isRequired = ownTargetsOf(settings, 'workflows').includes(target)
          return isRequired || (await table.exists()) ? read(await table.operator(), target, limit) : []
        },
        limit,
      )
    return await askEach('workflows', targets, ask, signal)
  }

  async #withManagement<Result>(
    signal: Signal,
    read: (url: string, options: ManagementOptions) => Promise<Result>,
  ): Promise<Result> {
    const [url] = urlsOf(this.settings, 'management')
    const options = { timeoutMs: this.settings.timeoutMs, signal, ...tlsFor(this.settings, url) }
    try {
      return await read(url, options)
    } catch (error) {
      const cause = (error as Error).cause as NodeJS.ErrnoException | undefined
      if (!url.startsWith('fenbu:') || cause?.code !== 'ECONNRESET') throw error
      const advice =
        'If the server runs, its main port does not serve the management API: start it with --management PORT, and the console with --management http://USER:PASSWORD@HOST:PORT'
      throw cliError('CLI_MANAGEMENT_FAILED', `${failureOf(error).message}. ${advice}`, { cause })
    }
  }

  async #withTree<Result>(
    signal: Signal,
    read: (client: CoordinationClient) => Promise<Result>,
  ): Promise<Result> {
    const [url] = urlsOf(this.settings, 'coordination')
    return await this.#clients.use(
      'tree',
      () => openTree(this.settings, url),
      ({ client }) => read(client),
      signal,
    )
  }

  #withRegistry<Result>(signal: Signal, read: (registry: Registry) => Promise<Result>): Promise<Result> {
    return this.#clients.use('registry', () => this.#openRegistry(), read, signal)
  }

  /** The cache is off, so that no list is stale. */
  async #openRegistry(): Promise<Registry> {
    const urls = urlsOf(this.settings, 'registry')
    // One of several registries may be down.
    const tolerated = urls.length > 1 ? ['COORDINATION_REQUEST_TIMEOUT'] : []
    await Promise.all(urls.map((url) => unlessCode(checkChroot(this.settings, url), ...tolerated)))
    const optionsFor = (url: string) => ({
      cacheFolder: false as const,
      createTables: false,
      ...tlsFor(this.settings, url),
    })
    if (!this.settings.isDubbo)
      return await openRegistries(urls.map((url) => ({ url, options: optionsFor(url) })))
    return await (await import('../../dubbo/index.ts')).openDubboRegistry(urls.join(), optionsFor(urls[0]))
  }

  async #rules(signal: Signal): Promise<{ readonly version: number; readonly rules: readonly Rule[] }> {
    const { rules: url, timeoutMs } = this.settings
    if (url === undefined) throw notConfigured('coordination')
    const open = async (): Promise<Pick<RuleStore, 'get'> & { close(): unknown }> => {
      if (!/^(?:zookeeper|fenbu):/.test(url))
        return await openRuleStore(url, { timeoutMs, ...tlsFor(this.settings, url) })
      const engine = await openTree(this.settings, url)
      return { get: () => ruleStore(engine.client).get(), close: () => engine.close() }
    }
    const active = await this.#clients.use('rules', open, (store) => store.get(), signal)
    return { version: active?.version ?? 0, rules: active?.book.document.rules ?? [] }
  }
}
