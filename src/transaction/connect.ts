import { existsSync, realpathSync } from 'node:fs'
import { outboxPrivileges, outboxTables } from '../outbox/internal.ts'
import { invalidOption, isFenbuError, shownError, sleep } from '../platform/base/index.ts'
import { classifySqlError } from '../sql/connection/index.ts'
import { sqlitePathOf } from '../sql/connection/sqlite/index.ts'
import { createSchema, lacksPrivilege } from '../sql/index.ts'
import {
  checkNoRowsLeftBehind,
  checkSchemaOption,
  checkTables,
  NODE_WORLD,
  txError,
  withSession,
} from '../sql/internal.ts'
import { checkIdentities, identitiesOf } from './coordinator/identities.ts'
import type { CoordinatorInfo } from './log/decision-log.ts'
import { isPostgresLog, openDecisionLog } from './log/open.ts'
import { admissionOfLog } from './log/shared-pool.ts'
import {
  type ResolvedTransactionsOptions,
  resolveTransactionsOptions,
  type TransactionsOptions,
} from './options.ts'
import { isPostgres, resourceManagersOf } from './resource/databases.ts'
import { withCheckedPrepare } from './resource/mysql/checked-prepare.ts'
import { checkCanPrepare, preparedIn } from './resource/operations.ts'
import type { ResourceManager } from './resource/resource-manager.ts'
import { SqliteDialect } from './resource/sqlite/dialect.ts'
import { NODE_FILE_WORLD } from './resource/sqlite/file-world.ts'
import { groupOf, withMembers } from './run/database-group.ts'
import { Transactions } from './transactions.ts'

/** Poll interval while waiting for the recovery of an SQLite file, in ms. */
const POLL_MS = 20

/**
 * Starts a transaction manager for PostgreSQL, MariaDB, MySQL and SQLite databases. Resolves when every database has
 * answered. From then on, this process also recovers the transactions of dead processes that used the same decision
 * log. If a crash has left a prepared branch in an SQLite file, it waits for its recovery, which takes about `leaseMs`.
 *
 * ```ts
 * const transactions = await connect({
 *   log: 'postgres://localhost/shop',
 *   databases: { orders: orderPool, stock: stockPool },
 * })
 * await transactions.run(async (tx) => {
 *   const [orders, stock] = [await tx.use(orderPool), await tx.use(stockPool)]
 *   await orders.query(`insert into orders values ('HHKB')`)
 *   await stock.query(`update sku set stock = stock - 1 where id = 'HHKB'`)
 * })
 * ```
 *
 * Fails with `TX_PREPARE_DISABLED` if a server cannot prepare transactions, with `TX_WRONG_DATABASE` if the log knows
 * another database under one of the names, with `TX_LOG_COPIED` if the log is a copy of one that may be in use, with
 * `OPTION_INVALID` if the log in use is in another schema, with `ENGINE_TABLE_MISSING` if it may not create or upgrade a
 * table, and with another `ENGINE_…` if the log is unreachable.
 */
export async function connect(options: TransactionsOptions): Promise<Transactions> {
  const transactions = await connectForRecovery(options)
  try {
    await transactions.upgradeBarriers()
    return transactions
  } catch (error) {
    await transactions.close()
    throw error
  }
}

/** Like `connect`, for `fenbu tx resolve`, which must also work while a prepared branch blocks the upgrade of a barrier table. */
export async function connectForRecovery(options: TransactionsOptions): Promise<Transactions> {
  const resolved = resolveTransactionsOptions(await withMembers(options))
  const { createTables, schema } = resolved
  const setup = { createsTables: createTables, schema, recoveryMs: recoveryMsOf(resolved) }
  const databases = new Map(await resourceManagersOf(resolved.databases, setup))
  if (databases.size === 1)
    for (const [handle, database] of databases) databases.set(handle, withCheckedPrepare(database))
  const all = [...databases.values()]
  checkSchemaOption('transaction connect', schema, isPostgresLog(resolved.log) || all.some(isPostgres))
  checkThatLogIsApart(resolved)
  checkThatLogHasConnection(resolved, all)
  if (all.length > 1) await Promise.all(all.map((database) => checkCanPrepare(database)))
  await Promise.all(all.map((database) => checkTablesOf(database, resolved)))
  await Promise.all(all.map(createIdentity))
  const identities = await identitiesOf(resolved.log, all)
  const decisionLog = await openDecisionLog(resolved.log, identities, resolved.leaseMs, {
    createTables,
    schema,
  })

  // The sources of a sharded database need no reserve for the DAL's own transactions, but those of the application may nest.
  if (Object.values(options.databases).some(groupOf))
    for (const { pool } of all) pool?.admission.keepInReserve(1)

  const transactions = new Transactions(decisionLog, databases, resolved, NODE_WORLD)
  try {
    const coordinators = await decisionLog.coordinators(identities)
    checkIdentities(coordinators, identities)
    await Promise.all(all.filter(isPostgres).map(openSchema))
    // It recovers in the background while it migrates, so a prepared branch of a dead coordinator only delays the migration.
    await transactions.open()
    const files = all.filter(({ dialect }) => dialect instanceof SqliteDialect)
    await Promise.all(files.map((file) => awaitRecovery(file, coordinators, resolved)))
    for (const handle of Object.values(options.databases)) groupOf(handle)?.attach(transactions)
    transactions.refuseBypass(Object.values(options.databases))
    return transactions
  } catch (error) {
    await transactions.close()
    throw error
  }
}

/**
 * A prepared branch blocks all writers of an SQLite file, and a dead coordinator's lease outlasts their lock timeout. A
 * branch that this process cannot recover in time is reported by `problems` and `fenbu tx list`.
 */
async function awaitRecovery(
  file: ResourceManager,
  coordinators: readonly CoordinatorInfo[],
  options: ResolvedTransactionsOptions,
): Promise<void> {
  const [found] = await preparedIn(file)
  if (!found || !coordinators.some(({ name, missing }) => name === found.coordinator && missing.length === 0))
    return
  const { clock } = NODE_FILE_WORLD
  const untilMs = clock.monotonicMs() + recoveryMsOf(options)
  while (clock.monotonicMs() < untilMs && (await preparedIn(file))[0]?.transaction === found.transaction)
    await sleep(NODE_FILE_WORLD.timers, POLL_MS)
}

/** Time within which a running process recovers the branches of a coordinator that has just died, in ms. */
function recoveryMsOf({ leaseMs, commitTimeoutMs }: ResolvedTransactionsOptions): number {
  return 2 * leaseMs + commitTimeoutMs
}

/** SQLite has one writer per file, so writing a decision would deadlock with the branch that waits for it. */
function checkThatLogIsApart({ log, databases }: ResolvedTransactionsOptions): void {
  const path = typeof log === 'object' && 'path' in log ? log.path : undefined
  const file = typeof log === 'string' && log.startsWith('sqlite:') ? sqlitePathOf(log) : path
  const files = Object.values(databases).flatMap((handle) => ('path' in handle ? [handle.path] : []))
  if (file !== undefined && files.map(resolvedPath).includes(resolvedPath(file)))
    throw invalidOption('transaction connect', 'log', file, 'an SQLite file that is not one of the databases')
}

function checkThatLogHasConnection(
  { log }: ResolvedTransactionsOptions,
  all: readonly ResourceManager[],
): void {
  if (admissionOfLog(log, all)?.size === 1)
    throw invalidOption('transaction connect', 'log', log, 'a URL, or a pool with more than one connection')
}

function resolvedPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : path
}

/** Refuses a start that would fail at the outbox, or hide rows, before the start has created a table or taken a lease. */
function checkTablesOf(database: ResourceManager, options: ResolvedTransactionsOptions): Promise<void> {
  return usingSchema(database, async () => {
    if (isPostgres(database))
      await withSession(database, (session) => checkNoRowsLeftBehind(session, database.schema, 'transaction'))
    if (options.topics.size === 0) return

    const tables = outboxTables(database.dialect.tables!.dialect)
    await checkTables(database, 'transaction', tables, { privileges: outboxPrivileges(options.relay) })
  })
}

async function openSchema(database: ResourceManager): Promise<void> {
  const { schema, createsTables } = database
  if (schema !== undefined && createsTables)
    await usingSchema(database, () => withSession(database, (session) => createSchema(session, schema)))
}

async function usingSchema({ name }: ResourceManager, action: () => Promise<void>): Promise<void> {
  try {
    await action()
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    const advice = lacksPrivilege(cause) ? '; if the role may not create it, run fenbu schema migrate' : ''
    const text = `the schema of fenbu's tables in ${name} cannot be used (${shownError(cause)})${advice}`
    throw txError('TX_UNAVAILABLE', text, { cause })
  }
}

async function createIdentity(database: ResourceManager): Promise<void> {
  try {
    await withSession(database, async (session) =>
      database.dialect.createIdentity?.(session, database.createsTables),
    )
  } catch (error) {
    if (classifySqlError('mysql', error) !== 'no-database') throw error
    const allowed = "the database for fenbu's tables, as in mysql://host/shop"
    throw invalidOption(
      'transaction connect',
      `the database of the pool ${database.name}`,
      undefined,
      allowed,
    )
  }
}
