import type { Socket } from 'node:net'
import type { DatabaseIntrospector, DialectAdapter, Kysely } from 'kysely'
import type { OwnedSockets } from '../../sql/connection/index.ts'
import type { DatabaseHandle } from '../../transaction/index.ts'
import type { Compile, Statement } from '../compile/template.ts'
import type { ColumnInfo, ColumnKind, Node } from '../core/index.ts'
import type { RawResult } from './raw-result.ts'
import type { EngineSyntax, Session } from './session.ts'

export interface PoolOptions {
  /** The name of the database in error messages. */
  readonly label: string
  readonly size: number
  readonly connectTimeoutMs: number
  readonly lockTimeoutMs: number | undefined
  /** Receives the socket of each connection to a server, perhaps more than once. */
  readonly onSocket?: (socket: Socket) => void
  /** Unlike `onSocket`, it gets each socket before the handshake. */
  readonly sockets?: OwnedSockets
}

/** The fixed time zone of a database. */
export interface UtcOffset {
  /** Such as `+08:00`. */
  readonly text: string
  readonly ms: number
}

export interface Pool {
  /** Rejects with the driver's error if no connection is free or can be made within `connectTimeoutMs`. */
  acquire(): Promise<Session>
  /** The driver's pool, if `fenbu/transaction` can take its connections from it too. */
  readonly handle?: DatabaseHandle
  /** Makes `acquire` replace the connections that exist now. Only for an engine whose demoted primary keeps them open. */
  renew?(): void
  close(): Promise<void>
}

/** A database in the form that `fenbu/transaction` takes. */
export interface Participant {
  readonly handle: DatabaseHandle
  close(): Promise<void>
}

/** The connections and the catalog of one kind of database. It loads without Kysely, which users of an ORM do not install. */
export interface BaseEngine extends EngineSyntax {
  openPool(url: string, options: PoolOptions): Promise<Pool>
  /**
   * Opens a connection outside the pools and closes it, without a statement. An abort of `signal` destroys that connection.
   * Undefined if the engine has no server.
   */
  handshake?(url: string, options: PoolOptions, signal: AbortSignal): Promise<void>
  /** Undefined if the engine cannot take part in distributed transactions, and so cannot be sharded. */
  readonly sharding?: ShardingSupport
  readonly replication?: ReplicationSupport
  /** The time zone that the engine gives its sessions. Undefined if it sets none. */
  readonly utcOffset?: UtcOffset
  /** Throws for a URL with which the values of a dialect would not come back as they were stored. */
  checkUrl?(where: string, url: string): void
  /** The same engine, with all its members, for a database in another time zone. Only an engine with `utcOffset` has it. */
  atOffset?(offset: UtcOffset): BaseEngine
}

/** Everything in which one kind of database differs from the others. */
export interface Engine extends BaseEngine {
  readonly compile: Compile
  createAdapter(): DialectAdapter
  createIntrospector(db: Kysely<unknown>): DatabaseIntrospector
  /** Runs a query that needs several statements on this engine. Undefined if one statement does it. */
  emulate?(session: Session, node: Node, compile: (node: Node) => Statement): Promise<RawResult> | undefined
}

/** Engines by their name, which is also the scheme of their URLs. */
export type Engines<Kind extends BaseEngine> = ReadonlyMap<string, Kind>

export interface ShardingSupport {
  /** Only for an engine whose pools have no `handle`. */
  openParticipant?(url: string): Promise<Participant>
  /** Wraps what `tx.use` returned. `control` is a pool of the same database. */
  adopt(lent: unknown, label: string, control: Pool): Session
  /** The columns of a table in their order; empty if it does not exist. */
  columnsOf(session: Session, table: string): Promise<ColumnInfo[]>
  /** Selects 1 if the database has a `uuid` column that keeps the spelling it is given. Undefined with a native type. */
  readonly unmarkedUuidSql?: string
  /**
   * The kind that a column will have; undefined if only creating it would show. `column` is its type with its modifiers, and
   * `tableOptions` the text after the columns of a new table.
   */
  declaredKind(
    session: Session,
    column: string,
    tableOptions: string | undefined,
  ): Promise<ColumnKind | undefined>
}

export interface ReplicationSupport {
  /** Fails with `DAL_UNSUPPORTED` if the settings of a primary give it no position. */
  checkPrimary?(session: Session): Promise<void>
  /** Reads, on the primary, a position that includes every committed write. `with-past` adds what `isAheadOf` needs. */
  positionOf(session: Session, form?: 'with-past'): Promise<string>
  /** Reads how far a replica has applied the log. Undefined if the server is no replica. */
  replayOf(session: Session): Promise<Replay | undefined>
  /** Names the history of a position. A failover starts a new one, which may lack the last writes of the old. */
  historyOf(position: string): string
}

/** The progress of a replica. */
export interface Replay {
  /** The history that the replica follows, as `historyOf` names it. Undefined if it cannot tell, and has `isAheadOf` instead. */
  readonly history: string | undefined
  /** Age of the last commit that it has applied, in ms. It compares the clocks of two machines. Undefined if it is unknown. */
  readonly commitAgeMs: number | undefined
  /** True if it has the writes up to this position that its history has kept. False for a text that is no position. */
  hasReached(position: string): boolean
  /** Given a position that was read later, true if the replica may have had writes that the primary lacks. */
  isAheadOf?(position: string): boolean
  /** The replica does not know how far it has followed a former primary, so it counts as ahead after any failover. */
  readonly forgetsPast?: boolean
}
