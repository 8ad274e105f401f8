import type { CoordinationClient } from '../coordination/internal.ts'
import type { LimitStore, RateLimiter, RateLimiterOptions } from '../governance/index.ts'
import type { IdSources } from '../id/index.ts'
import type { DataSets } from '../kv/internal.ts'
import type { FencedLease, Lease, Locks } from '../lock/index.ts'
import type { MqClient } from '../mq/index.ts'
import type { AsyncClosable } from '../platform/base/index.ts'
import type { OpenedRegistry } from '../registry/index.ts'
import type { Certificates, MetricSource, ProviderCertificates, RpcClient, RpcServer } from '../rpc/index.ts'
import type { SessionData, Sessions, SessionsOptions } from '../session/index.ts'
import type { Inbox, InboxOptions, Outbox, OutboxOptions, Transactions } from '../transaction/index.ts'
import type { Workflows, WorkflowsOptions } from '../workflow/index.ts'
import type { AppHealth, HealthOptions } from './monitoring/health.ts'
import type { AppStatus } from './monitoring/status.ts'
import type { ShutdownOptions } from './shutdown/drain-time.ts'
import type { CloseOnSignalOptions } from './shutdown/signal-shutdown.ts'

/**
 * A connected application: the client of each module, and shortcuts to their most common methods. Creating a handle
 * does no I/O. `Exclusive` is the type that `lock` returns: a `Lease` without a fencing token if the engine has none.
 */
export interface App<Exclusive extends Lease = FencedLease> extends AsyncClosable {
  /** Makes a service callable and registers it. The first call opens the RPC server, unless `provide.http` has made `connect` open it. */
  readonly provide: RpcServer['provide']
  /** Returns a typed proxy that calls a service on any of its instances. */
  readonly service: RpcClient['service']
  /** Calls a method by name, without a proxy. */
  readonly invoke: RpcClient['invoke']
  /** Calls a method on every instance of a service. */
  readonly broadcast: RpcClient['broadcast']
  /** Returns a point-to-point queue: one consumer handles each message. Throws `APP_NOT_CONNECTED` without a broker. */
  readonly queue: MqClient['queue']
  /** Returns a publish/subscribe topic: each subscriber gets a copy. Throws `APP_NOT_CONNECTED` without a broker. */
  readonly topic: MqClient['topic']
  /**
   * Client of the coordination service. Throws `APP_NOT_CONNECTED` if connect() was given none. Closing it closes only
   * this handle: the registry and other applications on the same connection keep working, and the session's ephemeral
   * nodes stay until its last user closes.
   */
  readonly coordination: CoordinationClient
  /**
   * Distributed locks, shared by all applications on the same engine. Throws `APP_NOT_CONNECTED` if connect() was given
   * neither `coordination` nor `lock`.
   */
  readonly locks: Locks<Exclusive>
  /** Acquires a distributed mutex, with a fencing token. */
  readonly lock: Locks<Exclusive>['lock']
  /** Generators of unique ids, on the engine of `ids`. They close with the application. */
  readonly idSources: IdSources
  /** Returns a snowflake generator: its ids grow with time and need no round trip. */
  readonly ids: IdSources['snowflakes']
  /**
   * Distributed transactions, saga and TCC steps, and idempotent handlers. Throws `APP_NOT_CONNECTED` if connect() was
   * not given the option `transactions`. They close with the application.
   */
  readonly transactions: Transactions
  /** Runs a function as one atomic transaction; with an idempotency key, at most once. */
  readonly transaction: Transactions['run']
  /**
   * Opens durable workflows and schedules on the client of an ORM or driver, as `openWorkflows` does. The application reports their
   * metrics and problems. At shutdown it ends their watches, lets their steps finish after its calls and messages, and closes them.
   */
  readonly workflows: <Client extends object>(
    client: Client,
    options?: WorkflowsOptions,
  ) => Promise<Workflows<Client>>
  /**
   * Opens a transactional outbox on the client of an ORM or driver, as `openOutbox` does. The application reports its metrics and
   * problems. At shutdown it flushes and closes the outbox after all work that can publish.
   */
  readonly outbox: <Client extends object>(client: Client, options: OutboxOptions) => Promise<Outbox<Client>>
  /** Opens an inbox on the client of an ORM or driver, as `openInbox` does. It closes with the application. */
  readonly inbox: <Client extends object>(client: Client, options?: InboxOptions) => Promise<Inbox<Client>>
  /**
   * The client of CP and AP data sets. Throws `APP_NOT_CONNECTED` if connect() was given no fenbu server and no etcd. It
   * closes with the application.
   */
  readonly dataSets: DataSets
  /** Returns a named data set that chooses consistency (`cp`) or availability (`ap`). */
  readonly kv: DataSets['open']
  /**
   * Connects a client for HTTP sessions, which closes with the application. Fails with `APP_NOT_CONNECTED` if connect() was
   * given neither `session`, nor a fenbu server, Redis, PostgreSQL or MySQL.
   */
  readonly sessions: <Data extends object = SessionData>(
    options: SessionsOptions<Data>,
  ) => Promise<Sessions<Data>>
  readonly registry: OpenedRegistry
  /**
   * The store of cluster-wide rate limits, for `govern({ limitStore })`; services and rules use it by themselves. Throws
   * `APP_NOT_CONNECTED` if the application has neither Redis nor a fenbu server for it.
   */
  readonly limitStore: LimitStore
  /**
   * Returns a fixed-window rate limit for each key, such as five logins of a user in 15 minutes, which all processes count
   * together in `limitStore`. Throws `APP_NOT_CONNECTED` without that store, unless `shared` is false.
   */
  readonly limiter: (name: string, options: RateLimiterOptions) => RateLimiter
  /**
   * The message client, for what `queue` and `topic` do not cover. Throws `APP_NOT_CONNECTED` if connect() was given no
   * broker. It closes with the application.
   */
  readonly mq: MqClient
  readonly status: AppStatus
  /**
   * Returns the metrics of calls, ids, messages, transactions, workflows and outboxes in the Prometheus text format 0.0.4, for processes that serve
   * `/metrics` themselves. With `provide.http`, the HTTP endpoint serves the same text.
   */
  metrics(): string
  /** Adds a source, such as one of the application's own, to those metrics. Returns a function that removes it. */
  addMetrics(source: MetricSource): () => void
  /** Returns liveness and readiness for the probes of an orchestrator. Does no I/O. */
  health(options?: HealthOptions): AppHealth
  /**
   * Replaces the certificates of `provide.tls`, `provide.http.tls` and `consume.tls` for new connections. Rejects with
   * `HOST_TLS_INVALID`, and changes nothing, if one is unusable or expired.
   */
  reloadTls(certificates: AppCertificates): Promise<void>
  /**
   * Makes SIGTERM and SIGINT close the application and then end the process, with exit code 0, or 1 after a failure or
   * the timeout. A second signal ends the process at once, unless it repeats the first within 1 s.
   */
  closeOnSignal(options?: CloseOnSignalOptions): void
  /**
   * The first two steps of `close`: stops intake and waits for the work in flight. Outgoing calls, calls to the
   * application's own services, publishing, locks, leaders, transactions and workflows keep working until `close`. Idempotent.
   */
  drain(options?: ShutdownOptions): Promise<void>
  /**
   * The step between the drain and the closing of the clients: stops workflows, leaders and outboxes, and waits for their work.
   *
   * @internal
   */
  finishBackgroundWork(): Promise<void>
  /**
   * Shuts down in three steps. Intake stops: consumers, calls from other processes, saga recovery and outbox polling.
   * Handlers and transactions finish within the drain time. Then workflows, leaders and outboxes stop, and when their work has
   * finished, registrations, sessions and connections close. Until then, every client works. Idempotent.
   */
  close(options?: ShutdownOptions): Promise<void>
}

/** The argument of `App.reloadTls`. */
export interface AppCertificates {
  /** New certificates of the RPC server. */
  readonly provide?: ProviderCertificates
  /** New certificates of the RPC client. */
  readonly consume?: Certificates
}
