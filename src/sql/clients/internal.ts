export { compiledQuery, isKysely, kyselyOrm } from './adapters/kysely.ts'
export { corePoolOf, mysqlQuery } from './adapters/mysql2.ts'
export { AS_TEXT, pgQuery } from './adapters/pg.ts'
export { poolObserver } from './bypass/driver-pool.ts'
export type { ClientObserver, CurrentCheck, WriteCheck, WritingOperation } from './bypass/observer.ts'
export { connectorOf } from './connectors.ts'
export { DedicatedConnection } from './dedicated-connection.ts'
export { driverBeneath, mysqlConnectionOf, releasePgClient } from './driver-beneath.ts'
export { driverErrorOf, isReadOnlyError } from './driver-error.ts'
export { untilAnswered } from './failed-transaction.ts'
export {
  hasOpenSavepoint,
  insertWhileOpen,
  isOpen,
  MYSQL_OPEN_CHECK,
  TransactionEnded,
  usesBinaryProtocol,
} from './open-check.ts'
export type {
  BorrowedConnection,
  Method,
  Orm,
  Query,
  Send,
  StatementStopper,
  TransactionOptions,
} from './orm.ts'
export { type OwnedClient, ownedClient } from './owned-client.ts'
export { changedRows, plainRows } from './plain-rows.ts'
export { replaceMethod } from './private-members.ts'
export { ignoreRelease } from './proxy/callbacks.ts'
export type { Guard, Sender } from './proxy/guard.ts'
export { mysqlConnectionProxy } from './proxy/mysql-connection.ts'
export { pgClientProxy } from './proxy/pg-client.ts'
export { driverOf, hidesPool, isDatabaseClient, ormOf } from './recognize.ts'
export { resultColumnsOf } from './result-columns.ts'
export { hasMethods, unsupported } from './shape.ts'
export type { AnyTransactionOf, BranchMark, ConnectionOf, TransactionOf } from './transaction-of.ts'
export { mysqlRowsOf, writeResultOf } from './write-result.ts'
