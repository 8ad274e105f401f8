// The HTTP interface between `fenbu console` and its page. Both import this file, so it imports nothing of Node.
//
// The printed link is `http://127.0.0.1:PORT/#token=TOKEN`. A browser does not send a fragment: the page reads the token, and
// passes it as `Authorization: Bearer TOKEN` with each request below `/api/`. EventSource cannot set that header, so the page
// reads server-sent events with `fetch`. An event is `data: JSON` on one line, followed by an empty line.
//
// | request                         | response                                                                  |
// |---------------------------------|---------------------------------------------------------------------------|
// | GET /api/session                | `Session`                                                                 |
// | GET /api/views/VIEW?QUERY       | `ViewEvent`                                                               |
// | GET /api/events/VIEW?QUERY      | a `ViewEvent` at once and after each poll, until the page disconnects     |
// | POST /api/commands/ACTION       | `{ command }`, the equivalent command line; runs nothing                  |
// | POST /api/actions/ACTION        | `ActionEvent`s, of which `done` or `failed` is the last; needs `--write`  |
// | GET /, GET /PAGE                | `index.html`, for any lower-case word and with any query                  |
// | GET /NAME.js, .css or .svg      | that file of `web/console/dist`                                           |
//
// A POST has a JSON body. A refusal has a status of 400 or above, and a `Failure` as its body. The files need no token, because
// they hold no data.
import type {
  Answers,
  CallRequest,
  CallResult,
  Cluster,
  DeadLetters,
  DeadLettersRequest,
  Failure,
  ListQuery,
  LockRow,
  OutboxList,
  Overview,
  Page,
  QueueDetail,
  QueueOrder,
  QueueRow,
  ReplayRequest,
  ReplayResult,
  ResolveRequest,
  ResolveResult,
  RetryRequest,
  RunDetail,
  RunQuery,
  RunRequest,
  RunRow,
  RunSearch,
  RunsQuery,
  ScheduleRow,
  ServiceDetail,
  ServiceRow,
  Source,
  TransactionDetail,
  TransactionList,
  TriggerRequest,
  WorkflowList,
  Znode,
} from '../inspect/types.ts'

export type * from '../inspect/types.ts'

export const PAGE_SIZE_MAX = 500
/** Most dead letters that one action reads. */
export const DEAD_LETTERS_MAX = 1_000

/** The states by which the list of runs can be filtered. */
export const RUN_STATES: readonly NonNullable<RunsQuery['state']>[] = [
  'queued',
  'perKey',
  'perSecond',
  'running',
  'waiting',
  'compensating',
  'stuck',
  'overdue',
  'unread',
  'completed',
  'failed',
  'cancelled',
  'skipped',
]

export interface Session {
  readonly version: string
  /** True if the console was started with `--write`. */
  readonly canWrite: boolean
  /** The address of each configured source, without credentials. */
  readonly sources: Readonly<Partial<Record<Source, string>>>
  /** The actions since the start, newest first; at most 100. */
  readonly actions: readonly LoggedAction[]
}

export interface LoggedAction {
  readonly atMs: number
  readonly action: ActionName
  readonly command: string
  /** `running`, `done`, or the code of the error. */
  readonly outcome: string
}

/** The query and the data of each view. */
export interface Views {
  readonly overview: { readonly query: ListQuery; readonly data: Overview }
  readonly services: { readonly query: ListQuery; readonly data: Page<ServiceRow> }
  /** The list query applies to the instances. */
  readonly service: { readonly query: ListQuery & { readonly name: string }; readonly data: ServiceDetail }
  readonly queues: {
    readonly query: ListQuery & { readonly sort?: QueueOrder }
    readonly data: Page<QueueRow>
  }
  /** The list query applies to the parts. */
  readonly queue: { readonly query: ListQuery & { readonly name: string }; readonly data: QueueDetail }
  readonly transactions: { readonly query: ListQuery; readonly data: TransactionList }
  readonly transaction: { readonly query: { readonly id: string }; readonly data: TransactionDetail }
  /** The events that have failed or are overdue. */
  readonly outbox: { readonly query: ListQuery; readonly data: OutboxList }
  /** The list query applies to the runs. */
  readonly workflows: { readonly query: ListQuery; readonly data: WorkflowList }
  readonly runs: { readonly query: RunsQuery; readonly data: Answers<RunSearch> }
  readonly schedules: { readonly query: Record<never, never>; readonly data: Answers<ScheduleRow> }
  /** The runs with an id. A single readable one has its details. */
  readonly run: { readonly query: RunQuery; readonly data: Answers<RunRow | RunDetail> }
  /** A lock with several holders has a row for each. */
  readonly locks: { readonly query: ListQuery; readonly data: Page<LockRow> }
  /** The list query applies to the children. The default path is `/`. */
  readonly znode: { readonly query: ListQuery & { readonly path?: string }; readonly data: Znode }
  readonly cluster: { readonly query: Record<never, never>; readonly data: Cluster }
}

export type ViewName = keyof Views

/** `atMs` is the time of the oldest reading in `data`. After a `failed`, the stream has `data` again once the engine answers. */
export type ViewEvent<Name extends ViewName = ViewName> =
  | { readonly type: 'data'; readonly atMs: number; readonly data: Views[Name]['data'] }
  | { readonly type: 'failed'; readonly failure: Failure }

/** The body and the result of each action. */
export interface Actions {
  readonly call: { readonly request: CallRequest; readonly result: CallResult }
  readonly 'read-dead-letters': { readonly request: DeadLettersRequest; readonly result: DeadLetters }
  readonly replay: { readonly request: ReplayRequest; readonly result: ReplayResult }
  readonly resolve: { readonly request: ResolveRequest; readonly result: ResolveResult }
  readonly retry: { readonly request: RetryRequest; readonly result: { readonly due: number } }
  readonly restart: { readonly request: RunRequest; readonly result: Pick<RunRow, 'state'> }
  readonly cancel: { readonly request: RunRequest; readonly result: Pick<RunRow, 'state'> }
  readonly trigger: { readonly request: TriggerRequest; readonly result: Pick<RunRow, 'id'> }
}

export type ActionName = keyof Actions

/** Disconnecting cancels a call and interrupts a replay. The other actions run to their end. */
export type ActionEvent<Name extends ActionName = ActionName> =
  | { readonly type: 'started'; readonly command: string }
  /** Only for a replay. */
  | { readonly type: 'progress'; readonly read: number; readonly total: number }
  | { readonly type: 'done'; readonly result: Actions[Name]['result'] }
  | { readonly type: 'failed'; readonly failure: Failure }
