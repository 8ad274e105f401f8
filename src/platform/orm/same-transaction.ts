// With most clients, a transaction object stands for its connection. After a rollback, its statements run in the
// next transaction of that connection, which may belong to another request. Savepoints cannot detect that:
// releasing one also releases those that concurrent calls or the application have set since.
import { randomUUID } from 'node:crypto'
import type { SqlDialect } from '../engines/index.ts'

type Read = (text: string) => Promise<readonly unknown[]>

/** Queries whose result changes when the connection ends a transaction or begins one. */
const IDENTITY = {
  postgres: 'select txid_current()::text as id',
  // The id of InnoDB's transaction can be read only with the PROCESS privilege.
  mysql: `show session status where variable_name in ('Com_begin', 'Com_commit', 'Com_rollback')`,
}

/** By transaction: the query for its identity, while that is in flight. Concurrent calls share it. */
const identities = new WeakMap<object, Promise<unknown>>()

const MARKERS = 'temp.fenbu_transaction_marker'
const CREATE_MARKERS = `create table if not exists ${MARKERS} (id text primary key)`

/**
 * Waits until `wait` has resolved, and returns whether the transaction of the call is still that of the
 * connection. None of the statements can fail another transaction. `wait` must not reject.
 */
export async function lastsThrough(
  dialect: SqlDialect,
  transaction: object,
  read: Read,
  wait: Promise<unknown>,
): Promise<boolean> {
  if (dialect === 'sqlite') return markerLastsThrough(read, wait)

  // A wait without I/O, as for a cached schema, ends before the server can have answered a rollback.
  const isImmediate = await Promise.race([
    wait.then(() => true),
    new Promise((resolve) => process.nextTick(resolve, false)),
  ])
  if (isImmediate) return true

  const identity =
    identities.get(transaction) ?? read(IDENTITY[dialect]).finally(() => identities.delete(transaction))
  identities.set(transaction, identity)
  const [before] = await Promise.all([identity, wait])
  return JSON.stringify(await read(IDENTITY[dialect])) === JSON.stringify(before)
}

/** SQLite has no transaction id, but a rollback also undoes the changes of a temporary table. */
async function markerLastsThrough(read: Read, wait: Promise<unknown>): Promise<boolean> {
  const id = randomUUID()
  await Promise.all([read(CREATE_MARKERS), read(`insert into ${MARKERS} values ('${id}')`), wait])

  await read(CREATE_MARKERS)
  return (await read(`delete from ${MARKERS} where id = '${id}' returning id`)).length > 0
}
