// node dying-coordinator.js PACKAGE LOG ORDERS STOCK: fills every transaction table, and kills itself between the decision
// to commit a transfer and the first commit of a branch. A saga is unfinished then, and all events are unsent: a relay
// has leased them, and has recorded its failures.
import { setTimeout as sleep } from 'node:timers/promises'
import Sqlite from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { importFrom } from './released-build.js'
import { add, defineStep, handleMessage, rowsOf, runKeyed } from './stored-state.js'

const [directory, log, ...urls] = process.argv.slice(2)
const { connect, openSqlite } = await importFrom(directory, 'fenbu/transaction')

let isArmed = false
function beforeStatement(text) {
  if (isArmed && /^(commit prepared|xa commit|delete from fenbu_prepared)/.test(text))
    process.kill(process.pid, 'SIGKILL')
}

/** Calls `beforeStatement` with the text of the first argument of a method. */
function watch(target, method) {
  const original = target[method]
  target[method] = function (statement, ...rest) {
    beforeStatement(statement.text ?? statement.sql ?? statement)
    return original.call(this, statement, ...rest)
  }
}

/** True once a relay has leased every event, and has failed to publish each that is the first of its key. */
async function haveEventsFailed() {
  const query = `select 1 from fenbu_event e where leases = 0 or attempts = 0
    and not exists (select 1 from fenbu_event f where f.key_hash = e.key_hash and f.seq < e.seq)`
  for (const database of [orders, stock]) if ((await rowsOf(database, query)).length > 0) return false
  return true
}

function open(url) {
  if (url.startsWith('sqlite:')) return openSqlite(url, { driver: Sqlite })
  return url.startsWith('mysql:') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
}

watch(pg.Client.prototype, 'query')
watch(mysql.PromiseConnection.prototype, 'query')
watch(Sqlite.prototype, 'exec')
watch(Sqlite.prototype, 'prepare')

const [orders, stock] = await Promise.all(urls.map(open))
const topic = { name: 'sold', publish: () => Promise.reject(new Error('the broker is down')) }
const orderedTopic = { ...topic, name: 'steps', ordered: true }
const options = { log, databases: { released_orders: orders, released_stock: stock }, timeoutMs: 60_000 }
for (const database of [orders, stock]) {
  await database.query('create table account (name varchar(16) primary key, balance int not null)')
  await database.query(
    `insert into account values ('transfer', 100), ('saga', 100), ('keyed', 0), ('handled', 0)`,
  )
}
for (const database of [orders, stock]) {
  const transactions = await connect({
    ...options,
    service: 'shop',
    topics: [topic, orderedTopic],
    keys: { database },
  })
  await runKeyed(transactions, database, topic, 'first result')
  await handleMessage(transactions, database)
  await transactions.run(async (tx) => {
    await tx.use(database)
    await tx.publish(topic, 'delayed', { at: new Date(Date.now() + 86_400_000) })
  })
  await transactions.run((tx) =>
    tx.publish(orderedTopic, database === orders ? 'created' : 'paid', { key: '订单-1' }),
  )
  while (!(await haveEventsFailed())) await sleep(10)
  await transactions.close()
}

const transactions = await connect(options)
const step = defineStep(transactions, stock)
await new Promise((called) => {
  void transactions.run(async (tx) => {
    called(await tx.call(step, {}))
    await new Promise(() => {})
  })
})
isArmed = true
await transactions.run(async (tx) => {
  await add(tx, orders, 'transfer', -10)
  await add(tx, stock, 'transfer', 10)
})
throw new Error('the transfer committed: no statement matched the crash point')
