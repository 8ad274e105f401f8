import { existsSync, realpathSync } from 'node:fs'
import { invalidOption } from '../base/index.ts'
import { sqlitePathOf } from '../engines/index.ts'
import type { Database } from './database.ts'
import { groupOf, withMembers } from './database-group.ts'
import { databasesOf } from './databases.ts'
import type { Holder } from './decisions.ts'
import { checkIdentities, reachOf } from './identities.ts'
import { openDecisions } from './open-decisions.ts'
import {
  type ResolvedTransactionsOptions,
  resolveTransactionsOptions,
  type TransactionsOptions,
} from './options.ts'
import { checkThatItPrepares, preparedIn, withSession } from './session.ts'
import { NODE_FILE_WORLD } from './sqlite/file-world.ts'
import { SqliteDialect } from './sqlite/sqlite-dialect.ts'
import { Transactions } from './transactions.ts'
import { NODE_WORLD, pause } from './world.ts'

/** How often is looked whether a file is free again, ms. */
const LOOK_MS = 20

/**
 * Transactions over several databases of PostgreSQL, MariaDB, MySQL and SQLite: all commit, or none. Resolves when every
 * database has answered; from then on this process also finishes what others that share the log have left behind.
 * Where a crash has left an SQLite file in the middle of a commit, it waits until that is finished: about `leaseMs`.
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
 * Fails with `TX_PREPARE_DISABLED` if a server does not prepare transactions, with `TX_WRONG_DATABASE` if the log knows
 * another database under one of the names, with `TX_LOG_COPIED` if the log is a copy of one that may be in use, and with
 * `ENGINE_…` if it is out of reach.
 */
export async function connect(options: TransactionsOptions): Promise<Transactions> {
  const resolved = resolveTransactionsOptions(await withMembers(options))
  const databases = databasesOf(resolved.databases)
  const all = [...databases.values()]
  checkThatLogIsApart(resolved)
  if (all.length > 1) await Promise.all(all.map(checkThatItPrepares))
  await Promise.all(all.map((each) => withSession(each, async (session) => each.dialect.mark?.(session))))
  const reach = await reachOf(resolved.log, all)
  const lastAgent = all.find(({ name }) => name === resolved.lastAgent)
  const decisions = await openDecisions(resolved.log, reach, resolved.leaseMs, lastAgent)
  const transactions = new Transactions(decisions, databases, resolved, NODE_WORLD)
  try {
    const holders = await decisions.holders(reach)
    checkIdentities(holders, reach)
    await transactions.open()
    const files = all.filter(({ dialect }) => dialect instanceof SqliteDialect)
    await Promise.all(files.map((file) => outwaitPromise(file, holders, resolved)))
    for (const handle of Object.values(options.databases)) groupOf(handle)?.attach(transactions)
    return transactions
  } catch (error) {
    await transactions.close()
    throw error
  }
}

/**
 * Nobody can write to a file that has promised something, and the lease of a process that has just died lasts longer than
 * a writer waits. What this process cannot finish, or not in time, is left to `problems` and `fenbu tx list`.
 */
async function outwaitPromise(
  file: Database,
  holders: readonly Holder[],
  { leaseMs, commitTimeoutMs }: ResolvedTransactionsOptions,
): Promise<void> {
  const [found] = await preparedIn(file)
  if (!found || !holders.some(({ name, missing }) => name === found.coordinator && missing.length === 0))
    return
  const { clock } = NODE_FILE_WORLD
  const untilMs = clock.monotonicMs() + 2 * leaseMs + commitTimeoutMs
  while (clock.monotonicMs() < untilMs && (await preparedIn(file))[0]?.transaction === found.transaction)
    await pause(NODE_FILE_WORLD, LOOK_MS)
}

/** SQLite has one writer per file: a decision would wait for a transaction that waits for it. */
function checkThatLogIsApart({ log, databases }: ResolvedTransactionsOptions): void {
  const path = typeof log === 'object' && 'path' in log ? log.path : undefined
  const file = typeof log === 'string' && log.startsWith('sqlite:') ? sqlitePathOf(log) : path
  const files = Object.values(databases).flatMap((handle) => ('path' in handle ? [handle.path] : []))
  if (file !== undefined && files.map(resolvedPath).includes(resolvedPath(file)))
    throw invalidOption('transaction connect', 'log', file, 'an SQLite file that is none of the databases')
}

function resolvedPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : path
}
