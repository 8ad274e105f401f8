import type { AsyncClosable } from '../base/index.ts'
import type { CoordinationClient } from '../coordination/client/index.ts'
import type { IdSources } from '../id/index.ts'
import type { FencedLease, Lease, Locks } from '../lock/index.ts'
import type { MqClient, MqClientStatus } from '../mq/client/index.ts'
import type { Registry, RegistryStatus } from '../registry/index.ts'
import type { MethodGovernance, ProvidedMethodStatus, RpcClient, RpcServer } from '../rpc/index.ts'
import type { Transactions } from '../transaction/index.ts'

/** How the engines of an application are, at one moment. */
export interface AppStatus {
  readonly name: string | undefined
  /** Undefined where there is none. */
  readonly coordination:
    | { readonly url: string; readonly state: 'connected' | 'suspended' | 'down' }
    | undefined
  readonly registry: RegistryStatus
  /** Of queues and topics; undefined where there are none. */
  readonly mq: MqClientStatus | undefined
  /** Where services are provided; undefined before the first `provide`. */
  readonly provider:
    | {
        readonly address: string
        /** Of the HTTP-JSON door, where there is one. */
        readonly http: string | undefined
        readonly inFlight: number
      }
    | undefined
  readonly governance: {
    /** Rules in force; undefined where there is no source, or it gave none yet. */
    readonly rules: { readonly source: string; readonly version: number } | undefined
    /** Methods that this application called: breakers, who is avoided, budgets, places. */
    readonly called: readonly MethodGovernance[]
    /** Methods of this application that others called. */
    readonly provided: readonly ProvidedMethodStatus[]
  }
  /** What is not as it should be, for people: `registry: starting on the cached list`. Empty when all is well. */
  readonly notes: readonly string[]
}

/**
 * An application that is connected: the objects of the areas, and shortcuts that are their own functions. Making a
 * handle does no I/O. `Exclusive` is what `lock` gives: a `Lease` without a fencing token where the engine has none.
 */
export interface App<Exclusive extends Lease = FencedLease> extends AsyncClosable {
  /** Makes a service callable and announces it. The first one opens the RPC server. */
  readonly provide: RpcServer['provide']
  /** A typed proxy of a service, wherever its instances are. */
  readonly service: RpcClient['service']
  /** Calls a method by its name, without a proxy. */
  readonly invoke: RpcClient['invoke']
  /** Calls a method at every instance of a service. */
  readonly broadcast: RpcClient['broadcast']
  /** Point to point: each message is handled by one of those who consume. Fails as `mq` where there is no broker. */
  readonly queue: MqClient['queue']
  /** Publish/subscribe: each subscriber gets a copy of each message. Fails as `mq` where there is no broker. */
  readonly topic: MqClient['topic']
  /**
   * The tree of the coordination service. Using it fails with `APP_NOT_CONNECTED` if connect() was given none.
   * Closing it ends this handle only: the registry and other applications on the same connection go on, and what was
   * made in the session stays until its last user closes.
   */
  readonly coordination: CoordinationClient
  /**
   * Locks that every application on the same engine sees. Using them fails with `APP_NOT_CONNECTED` if connect() was
   * given neither coordination nor `lock`.
   */
  readonly locks: Locks<Exclusive>
  /** A mutex: held by one application at a time, with a fencing token. */
  readonly lock: Locks<Exclusive>['lock']
  /** Ids that never repeat, by the same engine as the locks. They end with the application. */
  readonly idSources: IdSources
  /** Snowflakes: they grow with time, and are made without asking anybody. */
  readonly ids: IdSources['snowflakes']
  /**
   * Transactions over several databases, their steps and idempotent handlers. Using them fails with `APP_NOT_CONNECTED` if
   * connect() was not given the option `transactions`. They end with the application.
   */
  readonly transactions: Transactions
  /** All that the function does, or none of it; under a key, once. */
  readonly transaction: Transactions['run']
  readonly registry: Registry
  /**
   * The client of the message broker, for what `queue` and `topic` do not cover. Using it fails with `APP_NOT_CONNECTED`
   * if connect() was given none. It ends with the application.
   */
  readonly mq: MqClient
  readonly status: AppStatus
  /**
   * What this application measures of its calls and messages, in the text format of Prometheus 0.0.4: for processes
   * that answer `/metrics` themselves. With `provide.http` the door does, and shows the same.
   */
  metrics(): string
  /**
   * Shuts down in three steps. Intake stops: consumers, calls from other processes, saga recovery and outbox polling.
   * Work in flight finishes, and can still use services, the broker, locks, ids and transactions. Then registrations,
   * sessions and connections close. Idempotent.
   */
  close(): Promise<void>
}
