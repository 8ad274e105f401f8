import { resolve } from 'node:path'
import { closing, defer, given, uniqueName } from '../cell.js'

export const SQL_SERVERS = ['postgres', 'mysql']

export function sqliteUrl() {
  return `sqlite:${resolve(uniqueName())}.db`
}

/** Kysely on a new SQLite file, or on the cell's database of that engine. */
export async function openKysely(engine = 'sqlite') {
  const [{ Kysely, MysqlDialect }, { dialect }] = await Promise.all([import('kysely'), import('fenbu/dal')])
  const url = engine === 'sqlite' ? sqliteUrl() : given[engine]
  const pool = async () => (await import('mysql2')).createPool(url)
  const db = new Kysely({ dialect: engine === 'mysql' ? new MysqlDialect({ pool }) : dialect(url) })
  defer(() => db.destroy())
  return { db, url }
}

export async function openPool(engine) {
  const { default: driver } = await import(engine === 'postgres' ? 'pg' : 'mysql2/promise')
  const url = given[engine]
  const pool = engine === 'postgres' ? new driver.Pool({ connectionString: url }) : driver.createPool(url)
  defer(() => pool.end())
  return pool
}

export async function openTransactions(engine = 'sqlite', options = {}) {
  const { connect, openSqlite } = await import('fenbu/transaction')
  const url = engine === 'sqlite' ? sqliteUrl() : given[engine]
  const db = engine === 'sqlite' ? closing(await openSqlite(url)) : await openPool(engine)
  const log = engine === 'sqlite' ? sqliteUrl() : url
  const transactions = closing(await connect({ log, databases: { db }, keys: { database: db }, ...options }))
  return { transactions, db, url, log }
}

/** Returns a function that calls `run` as the method of a remote XA participant. It needs PostgreSQL. */
export async function openParticipant(run, passed = (tx) => tx) {
  const { serve } = await import('./rpc.js')
  const { transactions, db } = await openTransactions('postgres')
  const { dial } = await serve(transactions.participant(db, { run }))
  const remote = transactions.service('stock', dial())
  // Its last commit needs the provider, so it closes first.
  closing(transactions)
  return (...args) => transactions.run((tx) => remote.in(passed(tx)).run(...args))
}

/** Calls a step in a transaction that is then rolled back. */
export async function callAndRollBack(transactions, step, input = 1) {
  const rollback = new Error('rolled back')
  const work = (tx) => tx.call(step, input).then(() => Promise.reject(rollback))
  await transactions.run(work).catch((error) => error === rollback || Promise.reject(error))
}

export async function openOutbox(topic, engine) {
  const { db, url } = await openKysely(engine)
  const outbox = closing(
    await (await import('fenbu/transaction')).openOutbox(db, { service: 'shop', topics: [topic] }),
  )
  const publish = (...event) => db.transaction().execute((tx) => outbox.publish(tx, topic, ...event))
  const publishWithAnother = async (event) =>
    db
      .transaction()
      .execute((tx) => outbox.publishAll(tx, topic, [{ event }, { event: 1, delayMs: 86_400_000 }]))
  return { outbox, url, publish, publishWithAnother }
}

export async function openInbox(engine) {
  const { db } = await openKysely(engine)
  return { db, inbox: closing(await (await import('fenbu/transaction')).openInbox(db)) }
}

export async function openWorkflows(engine) {
  const { db, url } = await openKysely(engine)
  const leaseClient = engine === 'mysql' ? await openPool(engine) : undefined
  const workflows = closing(await (await import('fenbu/workflow')).openWorkflows(db, { leaseClient }))
  /** Defines a workflow, and starts its run `one`. */
  const start = async (run, input) => {
    const runs = workflows.define(uniqueName(), run)
    await runs.start('one', input)
    return runs
  }
  return { workflows, url, start, resultOf: async (...args) => (await start(...args)).result('one') }
}
