import type { OutboxDestination, PublishOptions } from '../../outbox/index.ts'
import type { ConnectionHolder } from '../../sql/internal.ts'
import type { DatabaseHandle, SessionOf } from '../resource/handle.ts'
import type { Step } from '../saga/step.ts'

/** A global transaction, as the function passed to `run` sees it. */
export interface Transaction {
  /** The global transaction id, as in the decision log and in the databases. */
  readonly gid: string
  /**
   * Enlists a database that was passed to `connect`, and returns the connection of its branch: a client for a pool, and
   * the ORM's own transaction client for an ORM. It fails with `TX_OVER` once the transaction has ended. BEGIN, COMMIT and
   * ROLLBACK on it become savepoints; other statements that would end the transaction fail with `TX_STATEMENT_REFUSED`.
   */
  use<Handle extends DatabaseHandle>(database: Handle): Promise<SessionOf<Handle>>
  /**
   * Stores an event in the transactional outbox. It is published if and only if the transaction commits: at least once,
   * always with the same `messageId`, and with the `gid` in the header `fenbu-gid`. The topic or queue must have been passed to
   * `connect`, and the event must be a JSON value. Events with the same `key` are published in commit order: a transaction
   * waits here for an open one that has published with that key. The event carries its `headers` and the active OpenTelemetry trace.
   *
   * An event that could never be published fails with `MQ_BODY_INVALID`, `TX_EVENT_TOO_LARGE` or `OPTION_INVALID`.
   */
  publish<Event>(destination: OutboxDestination<Event>, event: Event, options?: PublishOptions): Promise<void>
  /**
   * Runs the action of a saga or TCC step, which commits at once, and resolves with its result. If the transaction
   * rolls back, the step is compensated. A failed step makes the transaction roll back. The input must be a JSON value,
   * so a `Date` is refused.
   */
  call<Input, Result>(step: Step<Input, Result>, input: Input): Promise<Result>
}

/** An enclosing transaction, as nested runs see it. `OpenTransaction` implements and documents the members. */
export interface AmbientTransaction {
  readonly gid: string
  readonly holder: ConnectionHolder
  readonly hasReturned: boolean
  readonly hasSucceeded: boolean
  readonly isWorking: boolean
  holds(path: string): boolean
  join<Result>(work: (tx: Transaction) => Promise<Result>): Promise<Result>
}
