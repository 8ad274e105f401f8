// The questions and answers of this module, as JSON. The console's page imports this file, so it imports nothing.

export interface ListQuery {
  /** Keeps the rows whose name or error contains this text, in any case. */
  readonly search?: string
  /** From 1. A page beyond the last gives the last. */
  readonly page?: number
  /** Default 50. */
  readonly pageSize?: number
}

export interface Page<Item> {
  readonly items: readonly Item[]
  /** Number of items that match the search, on all pages. */
  readonly total: number
  readonly page: number
  readonly pages: number
}

/** `name` sorts upwards, and the others put the largest first. The default is `name`. */
export type QueueOrder = 'name' | 'ready' | 'dead'

/** An engine that answers some of the questions. */
export type Source =
  | 'registry'
  | 'coordination'
  | 'lock'
  | 'mq'
  | 'management'
  | 'log'
  | 'outbox'
  | 'workflows'
  | 'cluster'

export interface Failure {
  /**
   * An error code of fenbu or of the called service. `INSPECT_NOT_CONFIGURED`: the source has no URL. `INSPECT_NOT_FOUND`: no
   * such queue, znode or transaction. The console refuses with `CONSOLE_TOKEN_INVALID` (401), `CONSOLE_ORIGIN_REFUSED` and
   * `CONSOLE_READ_ONLY` (403), and `CONSOLE_REQUEST_INVALID` (400, 404, 413).
   */
  readonly code: string
  /** In English. */
  readonly message: string
  /** The source that is missing or did not answer, and the flag that names it, such as `--management`. */
  readonly source?: Source
  readonly flag?: string
  /** For an action: whether it has taken effect. */
  readonly outcome?: 'not-executed' | 'executed' | 'unknown'
}

/** The answers of several databases. */
export interface Answers<Item> {
  readonly items: readonly Item[]
  /** Names the databases that did not answer, whose items are missing. */
  readonly failure?: Failure
}

/** A value of the application, which may be large or binary. */
export interface Value {
  readonly text: string
  /** `hex` if the value is not UTF-8. */
  readonly encoding: 'utf-8' | 'hex'
  /** Size of the whole value. */
  readonly bytes: number
  /** True if `text` is only its beginning. */
  readonly isCut: boolean
  /** True if secrets in `text` were replaced by `***`. */
  readonly hasHidden: boolean
}

export interface Overview {
  /** Worst first. */
  readonly problems: Page<Problem>
  /** The sources without a URL, whose problems are not in the list. */
  readonly unchecked: readonly { readonly source: Source; readonly flag: string }[]
  /** The sources that have not answered their first poll yet. */
  readonly pending: readonly Source[]
  /** The services of which an instance has not reported its calls, so that failing calls may be missing. The first 10 by name. */
  readonly unreadServices: Page<string>
  /** The queues of which it is unknown whether their consumers are failing. The first 10 by name. */
  readonly undecidedQueues: Page<string>
  /** The schedules whose times are unknown, so that missed ticks would go unnoticed. The first 10 by name. */
  readonly untimedSchedules: Page<string>
  /** True if the registry has answered, and lists no service. */
  readonly isRegistryEmpty: boolean
}

export type Problem = ProblemCause & {
  readonly severity: 'critical' | 'warning'
  /** The view that has the details. */
  readonly link:
    | {
        readonly view:
          | 'cluster'
          | 'services'
          | 'queues'
          | 'transactions'
          | 'outbox'
          | 'workflows'
          | 'schedules'
          | 'locks'
      }
    | { readonly view: 'service' | 'queue'; readonly name: string }
    | { readonly view: 'transaction'; readonly id: string }
    | ({ readonly view: 'run' } & RunQuery)
    | ({ readonly view: 'runs' } & RunsQuery)
}

/** In the order of the overview. */
export type ProblemCause =
  | {
      readonly code: 'no-quorum'
      readonly groups: readonly string[]
      readonly reachable: number
      readonly needed: number
    }
  | { readonly code: 'source-down'; readonly source: Source; readonly failure: Failure }
  /** `node` is a member's address or a node of the broker. The sizes are absent if the broker does not report them. */
  | {
      readonly code: 'disk-alarm'
      readonly node: string
      readonly freeBytes?: number
      readonly reserveBytes?: number
    }
  /** `resource` is `memory`, `tree`, `data_sets`, `amqp_objects`, `hung_disk` or `hung_file`. */
  | { readonly code: 'resource-alarm'; readonly node: string; readonly resource: string }
  | ({ readonly code: 'queue-unavailable'; readonly queue: string } & QueueOutage)
  | {
      readonly code: 'transaction-in-doubt'
      readonly id: string
      readonly reason: TransactionReason
      readonly sinceMs?: number
    }
  /** `draining` counts the instances that are registered but take no calls. */
  | { readonly code: 'no-provider'; readonly service: string; readonly draining: number }
  | UnreachableService
  | FailingService
  | ({ readonly code: 'consumer-failing'; readonly queue: string } & FailedDeliveries)
  | { readonly code: 'member-down'; readonly address: string }
  | {
      readonly code: 'outbox-stuck'
      readonly database: string
      readonly topic: string
      readonly count: number
      readonly ageMs: number
      readonly error?: string
    }
  /** One run with its `id`, or a group that has too many to name each. */
  | ({
      readonly code: `run-${RunAttention}`
      readonly id?: string
      readonly error?: string | undefined
    } & Omit<RunGroup, 'runs'>)
  | ({ readonly code: 'runs-stalled' } & StalledRuns)
  | ({ readonly code: 'schedule-missed'; readonly dueMs: number } & Pick<RunRow, 'database' | 'workflow'>)
  /** `id` is the unfinished tick. */
  | ({ readonly code: 'schedule-blocked' } & Pick<RunRow, 'database' | 'workflow' | 'id'>)
  | ({ readonly code: 'schedule-failed' } & Pick<RunRow, 'database' | 'workflow' | 'id' | 'problem'>)
  | { readonly code: 'no-consumer'; readonly queue: string; readonly ready: number }
  | {
      readonly code: 'queue-growing'
      readonly queue: string
      readonly ready: number
      readonly perSecond: number
    }
  | { readonly code: 'dead-letters'; readonly queue: string; readonly count: number }

/** The recent deliveries of a queue. `errors` counts those that went to a retry queue or the dead-letter queue. */
export interface FailedDeliveries {
  readonly deliveries: number
  readonly errors: number
}

export interface FailingService extends CallCounts {
  /** `calls-failing`: most calls end with a fault. `calls-rejected`: nearly all end with an error, which may be a business error. */
  readonly code: 'calls-failing' | 'calls-rejected'
  readonly service: string
  /** The methods whose calls are counted. Empty for the service as a whole, or for methods that it does not have. */
  readonly methods: readonly string[]
}

/** A service of whose `count` instances none answers the console. `error` is that of the first. */
export interface UnreachableService {
  readonly code: 'providers-unreachable'
  readonly service: string
  readonly count: number
  readonly error: string | undefined
}

export interface CallHealth {
  readonly unreachable: readonly UnreachableService[]
  readonly failing: readonly FailingService[]
  /** The services of which an instance has not reported its calls. */
  readonly unread: readonly string[]
}

export interface CallCounts {
  readonly calls: number
  readonly errors: number
  /** The three most frequent error codes. */
  readonly codes: readonly { readonly code: string; readonly count: number }[]
}

/** The calls of a service in the last five minutes, summed over its instances, versions and groups. */
export interface ServiceCalls {
  /** Number of instances that have reported their calls. If it is 0, nothing is known. */
  readonly read: number
  readonly unread: readonly UnreadInstances[]
  /** The methods that were called, most errors first. */
  readonly methods: readonly MethodCalls[]
}

export interface MethodCalls extends CallCounts {
  /** Absent for the calls of all methods that the service does not have. */
  readonly name?: string
  /** Absent if all calls were refused on arrival. */
  readonly latency?: { readonly meanMs: number; readonly p50: Percentile; readonly p99: Percentile }
}

/** A duration of at most `boundMs`, or with `isAbove` of more than that. */
export interface Percentile {
  readonly boundMs: number
  readonly isAbove: boolean
}

/**
 * - `unsupported`: a fenbu provider without `fenbu.Statistics`.
 * - `foreign`: it speaks another protocol, such as Dubbo or HTTP.
 * - `refused`: it has refused the console's credentials or its call.
 * - `unreachable`: the connection failed, or no answer came in time.
 * - `not-asked`: other instances have used up the time of the poll.
 */
export type UnreadReason = 'unsupported' | 'foreign' | 'refused' | 'unreachable' | 'not-asked'

/** The instances whose calls are unknown for one reason, with the address and the error of the first. */
export interface UnreadInstances {
  readonly reason: UnreadReason
  readonly count: number
  readonly address: string
  readonly problem?: string
}

export interface ServiceRow {
  readonly name: string
  /** Instances that take calls. */
  readonly up: number
  /** Instances that are draining or have the weight 0. */
  readonly draining: number
  readonly versions: readonly string[]
}

export interface ServiceDetail {
  readonly name: string
  readonly instances: Page<InstanceRow>
  /** One entry for each version and group of which an instance on this page has answered. */
  readonly interfaces: readonly {
    readonly version: string
    readonly group: string
    readonly methods: readonly MethodRow[]
  }[]
  readonly calls: ServiceCalls
  /** The active rules that can apply to this service, each as JSON. Version 0 means that none were ever set. */
  readonly rules:
    | { readonly version: number; readonly items: readonly Value[] }
    | { readonly failure: Failure }
}

export interface InstanceRow {
  readonly id: string
  readonly address: string
  readonly version: string
  readonly group: string
  readonly weight: number
  readonly zone: string
  /** 0 if unknown. */
  readonly registeredMs: number
  /** `unreachable`: registered, but it does not answer the console; `problem` says why. `registered`: it was not asked. */
  readonly health: 'up' | 'draining' | 'unreachable' | 'registered'
  readonly problem?: string
  readonly metadata: Readonly<Record<string, string>>
}

export interface MethodRow {
  readonly name: string
  readonly kind: 'value' | 'stream' | 'unknown'
  readonly idempotent: boolean
  /** Summaries such as `string` or `{ sku, count }`. Absent if the provider does not declare them. */
  readonly input?: readonly string[]
  readonly output?: string
  readonly errors?: readonly string[]
}

export interface CallRequest {
  readonly service: string
  readonly method: string
  /** The text of a JSON array, so that large integers stay exact. */
  readonly args: string
  /** A version range. Default: the lowest major version. */
  readonly version?: string
  readonly group?: string
}

export interface CallResult {
  /** The result as indented JSON; for a stream, one message on each line. */
  readonly value: Value
  /** `cut`: the console ended a stream after 100 messages, or at the deadline. */
  readonly stream?: 'ended' | 'cut'
  readonly durationMs: number
}

/** A queue as the application names it, with the broker's queues that belong to it. */
export interface QueueRow {
  readonly name: string
  /** Messages in the queue and its partitions. */
  readonly ready: number
  readonly unacked: number
  /** Null if the broker does not report them. */
  readonly consumers: number | null
  /** Messages in its retry, delay and dead-letter queues. */
  readonly retrying: number
  readonly delayed: number
  readonly dead: number
  /** 0 unless it is an ordered queue. */
  readonly partitions: number
  /** Messages per second. */
  readonly publishRate: number
  readonly ackRate: number
  /** Change of `ready` per second over the last polls; absent before the second poll. */
  readonly growth?: number
  /** Absent unless the queue has ready messages and shrinks. */
  readonly emptyInMs?: number
  /** The first of its parts that is unavailable. The counts are then incomplete. */
  readonly outage?: QueueOutage
}

export interface QueueOutage {
  readonly part: string
  /** RabbitMQ's name for it. `down`: its node is down. `minority`: no majority of its replicas is online. */
  readonly state: 'down' | 'crashed' | 'stopped' | 'minority'
}

export interface QueueDetail extends QueueRow {
  readonly parts: Page<QueuePart>
  /** Up to ten minutes, oldest first, as columns. It begins when a page first shows this queue. */
  readonly history: Readonly<
    Record<'atMs' | 'ready' | 'unacked' | 'dead' | 'publishRate' | 'ackRate', readonly number[]>
  >
}

export interface QueuePart {
  readonly name: string
  /** `internal` queues hold no messages of the application. */
  readonly role: 'main' | 'partition' | 'retry' | 'delay' | 'dead' | 'internal'
  readonly ready: number
  readonly unacked: number
  readonly consumers: number | null
  readonly outage?: QueueOutage
}

export interface DeadLettersRequest {
  /** The name of a `QueueRow`. */
  readonly queue: string
  /** Most messages to read, up to `DEAD_LETTERS_MAX`. Default 200. */
  readonly count?: number
}

export interface DeadLetters {
  /** Dead letters in the queue, and those of them that were read. */
  readonly total: number
  readonly read: number
  /** Largest first. Errors that differ only in numbers and ids form one group. */
  readonly groups: readonly DeadLetterGroup[]
  /** Messages that were moved to the tail of the dead-letter queue to reset their delivery count. */
  readonly moved: number
  readonly mayBeReordered: boolean
}

export interface DeadLetterGroup {
  readonly reason: 'failed' | 'expired' | 'overflow'
  /** The handler's error, with `#` for numbers and ids. Empty if the broker dead-lettered the messages. */
  readonly error: string
  readonly count: number
  /** The first five. */
  readonly samples: readonly DeadLetter[]
}

export interface DeadLetter {
  readonly messageId?: string
  readonly type?: string
  readonly key?: string
  readonly error?: string
  /** As JSON. */
  readonly headers: Value
  readonly body: Value
}

export interface ReplayRequest {
  readonly queue: string
  /** Replays only this group, as `DeadLetterGroup` names it. Default: all dead letters. */
  readonly group?: Pick<DeadLetterGroup, 'reason' | 'error'>
  readonly limit?: number
  /** Messages per second. */
  readonly rate?: number
  readonly dryRun: boolean
}

export interface ReplayResult {
  /** In a dry run, the messages that would be replayed. */
  readonly replayed: number
  readonly skipped: number
  readonly dryRun: boolean
}

/**
 * - `under-way`: its coordinator is alive and has not decided.
 * - `committed`: the commit is logged, but `databases` have not applied it.
 * - `confirming`, `compensating`: it is decided, and `steps` are not confirmed or compensated yet.
 * - `abandoned`: its coordinator died before deciding, so recovery rolls it back.
 * - `unknown`: its coordinator is not in this log.
 * - `pivot-unreadable`: its commit in the database `pivot` decides it, and cannot be read.
 * - `called`: a remote branch that waits for the decision on the transaction `caller`.
 * - `branch-lost`: it is committed, but its branches in `lost` were rolled back (heuristic rollback).
 */
export type TransactionReason =
  | 'under-way'
  | 'committed'
  | 'confirming'
  | 'compensating'
  | 'abandoned'
  | 'unknown'
  | 'pivot-unreadable'
  | 'called'
  | 'branch-lost'

/**
 * The flags of `fenbu tx resolve`. `recover` (no flag) is always safe: it finishes all transactions of dead coordinators as the
 * log says. Each of the others is safe only if the operator has checked the condition in `fenbu tx resolve --help`.
 */
export type Resolution =
  | 'recover'
  | 'roll-back-unknown'
  | 'commit-unknown'
  | 'commit-branch'
  | 'roll-back-branch'
  | 'repaired'
  | 'steps-resolved'

export interface TransactionRow {
  readonly id: string
  readonly reason: TransactionReason
  readonly sinceMs?: number
  /** Databases with a prepared branch. */
  readonly databases: readonly string[]
  readonly lost: readonly string[]
  readonly steps: readonly string[]
  /** Databases that recovery needs and the console was not given. */
  readonly missing: readonly string[]
  /** The error of the last attempt at the steps, or of reading the pivot. */
  readonly error?: string
  readonly caller?: string
  readonly pivot?: string
  /** The resolutions that apply; none if it only needs time. */
  readonly resolutions: readonly Resolution[]
}

export interface TransactionList extends Page<TransactionRow> {
  /** Databases that the log refers to, and the console was not given. */
  readonly databasesLeftOut: readonly string[]
}

export interface TransactionDetail extends TransactionRow {
  /** The tables in which its branches lock rows. */
  readonly locks: readonly {
    readonly database: string
    readonly tables: readonly string[]
    readonly owner: string
  }[]
  /** The arguments of its pending steps, as JSON. */
  readonly inputs: readonly { readonly number: number; readonly step: string; readonly input: Value }[]
}

export interface ResolveRequest {
  readonly id: string
  readonly resolution: Resolution
  readonly dryRun: boolean
}

export interface ResolveResult {
  /** The transactions that were finished, or in a dry run would be. */
  readonly finished: readonly string[]
  readonly dryRun: boolean
}

export interface OutboxList extends Page<OutboxEvent> {
  /** All events in the outboxes, including those that are on their way. */
  readonly waiting: number
  /** Events that have failed or are overdue, but are beyond the limit of this list. */
  readonly unlisted: number
  /** Names the databases that did not answer, whose events are missing. */
  readonly failure?: Failure
}

export interface OutboxEvent {
  readonly database: string
  readonly messageId: string
  readonly topic: string
  readonly key?: string
  readonly ageMs: number
  readonly attempts: number
  /** Time until a relay may take it. */
  readonly dueInMs: number
  /** True if it waits for an earlier event of its key. */
  readonly isBehind: boolean
  /** Its JSON text, up to 2 KiB. */
  readonly payload: Value
  readonly error?: string
}

export interface RetryRequest {
  readonly database: string
  /** Default: all events of the database that have failed. */
  readonly messageIds?: readonly string[]
}

/** The reason why a run of a workflow needs attention. `unread`: it has ended without reading a signal that it had accepted. */
export type RunAttention = 'stuck' | 'overdue' | 'unread' | 'failed'

/** The runs and the counts have a poll each, and are absent until it has answered. */
export interface WorkflowList {
  /** The runs that need attention. */
  readonly runs: Page<RunRow> | undefined
  /** Number of further such runs, which are beyond the limits of a poll. */
  readonly unlisted: number
  readonly counts: readonly VersionRow[] | undefined
  readonly failure: Failure | undefined
}

/** The unfinished runs of one version of a workflow. They include the stuck and the overdue ones, and those that wait for each limit. */
export interface VersionRow {
  readonly database: string
  readonly name: string
  readonly version: number
  readonly unfinished: number
  readonly stuck: number
  readonly overdue: number
  readonly perKey: number
  readonly perSecond: number
}

export type RunLimit = 'perKey' | 'perSecond'

/** The runs of one version that wait for a limit, and have not advanced for a minute for lack of a worker or of a free slot. */
export interface StalledRuns extends Pick<RunRow, 'database' | 'workflow' | 'version'> {
  readonly limit: RunLimit
  readonly lack: 'worker' | 'slot'
  readonly count: number
}

/** The runs of one version that need attention for the same reason. */
export interface RunGroup {
  readonly database: string
  readonly workflow: string
  readonly version: number
  readonly attention: RunAttention
  readonly count: number
  /** Up to 10 of them. */
  readonly runs: readonly RunRow[]
}

export interface RunsQuery {
  readonly workflow?: string | undefined
  readonly state?: Exclude<RunRow['state'], 'unreadable'> | RunAttention | RunLimit | undefined
  /** A text that the id contains, in the same case. */
  readonly search?: string | undefined
}

/** The runs of one database that match a `RunsQuery`. */
export interface RunSearch {
  readonly runs: readonly RunRow[]
  /** True if further runs may match. */
  readonly isPartial: boolean
  /** The names of all of its workflows and schedules. */
  readonly workflows: readonly string[]
}

/** A schedule that has a stored tick. The id of a tick is its time. */
export interface ScheduleRow {
  readonly latest: RunRow
  /** The latest tick that has run to its end, if it has failed unexpectedly. */
  readonly failed: RunRow | undefined
  readonly lastSuccessMs: number | undefined
  /** The time of the tick after the latest. Undefined if no stored tick has the times of the schedule. */
  readonly nextMs: number | undefined
  /** True if no process has stored that tick within a minute. */
  readonly isMissed: boolean
  /** The id of the unfinished tick that makes the later ones be skipped. */
  readonly blockedBy: string | undefined
}

export type TriggerRequest = Pick<RunRow, 'database' | 'workflow'>
export type RunRequest = Pick<RunRow, 'database' | 'workflow' | 'id'>

export interface RunQuery {
  readonly id: string
  readonly workflow?: string | undefined
  readonly database?: string | undefined
}

export interface RunRow {
  readonly database: string
  readonly workflow: string
  readonly id: string
  readonly version: number
  readonly state:
    | 'queued'
    | 'running'
    | 'waiting'
    | 'compensating'
    | 'stuck'
    | 'completed'
    | 'failed'
    | 'cancelled'
    | 'skipped'
    | 'unreadable'
  readonly attention: RunAttention | undefined
  /** The limit for which a queued run waits. */
  readonly waitsFor: RunLimit | undefined
  /** Undefined for the default. */
  readonly priority: number | undefined
  /** True while it waits for the end of the delay of its start. */
  readonly isDelayed: boolean
  /** The reason why it is stuck or unreadable, or has failed. */
  readonly problem: string | undefined
  readonly startedMs: number | undefined
}

/** Its values are JSON. */
export interface RunDetail extends RunRow {
  readonly parent: { readonly workflow: string; readonly id: string } | undefined
  /** Its key of `perKey`, as plain text. It is derived from the input, so it is a value of the application. */
  readonly key: Value | undefined
  /** The ids of some of the runs that have the places for which this one waits. */
  readonly holders: readonly string[] | undefined
  readonly continuations: number | undefined
  readonly delayedUntilMs: number | undefined
  readonly deadlineMs: number | undefined
  readonly dueMs: number | undefined
  readonly endedMs: number | undefined
  readonly input: Value
  readonly result: Value | undefined
  readonly error: string | undefined
  readonly operations: readonly RunOperation[]
  readonly signals: readonly {
    readonly name: string
    readonly key: string | undefined
    readonly value: Value
    readonly sentMs: number
    readonly isRead: boolean
  }[]
  /** The commands that apply to its present state. */
  readonly commands: readonly {
    readonly action: 'retry' | 'restart' | 'resolve' | 'cancel' | 'signal'
    readonly command: string
  }[]
}

export interface RunOperation {
  /** From 1. */
  readonly position: number
  readonly kind: 'step' | 'transaction' | 'sleep' | 'wait' | 'call' | 'all' | 'clearDeadline'
  readonly name: string
  readonly state: 'running' | 'waiting' | 'result-lost' | 'completed' | 'failed' | 'timed-out'
  readonly failures: number
  readonly compensation?: 'declared' | 'done' | 'resolved'
  readonly progress: Value | undefined
  readonly children: { readonly name: string; readonly ids: readonly string[] } | undefined
  readonly result: Value | undefined
  readonly error: string | undefined
  readonly startedMs: number
  readonly endedMs: number | undefined
}

export interface LockRow {
  readonly name: string
  /** `lock` is a mutex, a read/write lock or an election. The others are `semaphore`, and `worker` for a worker id. */
  readonly kind: string
  readonly holders: readonly LockEntry[]
  /** The first 100 in their order. */
  readonly waiters: readonly LockEntry[]
  readonly waiterCount: number
}

export interface LockEntry {
  readonly id: string
  readonly mode: 'exclusive' | 'shared' | 'permit'
  /** The fencing token in decimal. Redis has none. */
  readonly token?: string
  /** The ZooKeeper session or the etcd lease, in hexadecimal. */
  readonly session?: string
  /** Host and process id, such as `web-1:4711`. Absent if the client has not recorded them. */
  readonly process?: string
  /** When it was requested; etcd and Redis do not record that. */
  readonly sinceMs?: number
}

export interface Znode {
  readonly path: string
  readonly data: Value
  /** The fields of ZooKeeper's stat. Zxids and the session id are hexadecimal. */
  readonly stat: Readonly<Record<string, string | number>>
  readonly children: Page<{
    readonly name: string
    readonly path: string
    /** These three are absent if the ACL hides the stat. */
    readonly children?: number
    readonly bytes?: number
    readonly isEphemeral?: boolean
  }>
}

export interface Cluster {
  /** A standalone server has one member and no groups. */
  readonly kind: 'standalone' | 'cluster'
  readonly consensus?: string
  readonly members: readonly Member[]
  readonly groups: readonly Group[]
  /** The newest backup that any member has served; absent if none. */
  readonly lastBackupMs?: number
}

export interface Group {
  readonly name: string
  /** The leader's address; absent if there is none. */
  readonly leader?: string
  readonly epoch: number
  readonly commitIndex: number
  /** Voters that answered, and the size of a majority. */
  readonly reachable: number
  readonly needed: number
}

export interface Member {
  readonly id: string
  readonly address: string
  /** True if it answers the console. */
  readonly isReachable: boolean
  /** True if a member that answers is connected to it. */
  readonly isConnected: boolean
  /** `lag` counts committed entries that the member has not applied; null if it did not report the group. */
  readonly groups: Readonly<
    Record<
      string,
      {
        readonly role: 'voter' | 'leaving' | 'learner' | 'absent'
        readonly isLeader: boolean
        readonly lag: number | null
      }
    >
  >
  /** Absent if the member did not answer, or cannot measure its disk. */
  readonly disk?: { readonly freeBytes: number; readonly reserveBytes: number }
  /** Exhausted resources: `disk`, `tree`, `data_sets`, `amqp_objects`, `hung_disk`, `hung_file`. */
  readonly alarms: readonly string[]
  readonly lastBackupMs?: number
  /** True if every group keeps a quorum of up-to-date voters without it, as in `fenbu cluster check-stop`. Never on a standalone server. */
  readonly canStop: boolean
  /** The groups that would lose their quorum. `problems` is in English. */
  readonly atRisk: readonly {
    readonly group: string
    readonly remaining: number
    readonly needed: number
    readonly problems: readonly string[]
  }[]
}
