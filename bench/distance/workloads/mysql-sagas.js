import { randomUUID } from 'node:crypto'
import { connect } from 'fenbu/transaction'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { closedLoopRate } from '../../harness/closed-loop.js'

export const unit = 'sagas per second, on MariaDB'
export const other = 'fenbu on PostgreSQL'
export const note =
  'Each saga calls two steps that do nothing. The decision log and the pool of ten connections are in the same database.\n' +
  'In the rows "and a local write", the saga also inserts one row, whose commit decides it.\n' +
  'On MariaDB that transaction takes nine round trips: `mysql2` sends one statement at a time, and four of them set and restore the timeouts\n' +
  'and the named lock of an XA branch. The log inserts new sagas in batches, but records each further step with a statement of its own.'

export const workloads = [
  { name: 'mysql-saga', title: 'two steps', open: sides(false) },
  { name: 'mysql-saga-write', title: 'two steps and a local write', open: sides(true) },
]

function sides(writes) {
  return async (environment) => {
    const mysqlUrl = await environment.distant(await environment.mysqlDatabase())
    const postgresUrl = await environment.distant(await environment.database())
    return {
      fenbu: await side(environment, mysqlUrl, mysql.createPool(mysqlUrl), writes),
      other: await side(environment, postgresUrl, new pg.Pool({ connectionString: postgresUrl }), writes),
    }
  }
}

async function side(environment, log, orders, writes) {
  environment.defer(() => orders.end())
  await orders.query('create table placed (id char(36) primary key)')
  const transactions = await connect({ log, databases: { orders } })
  environment.defer(() => transactions.close())

  const step = transactions.step('echo', { action: async (input) => input, cancel: async () => {} })
  const place = () =>
    transactions.run(async (tx) => {
      if ((await tx.call(step, 1)) + (await tx.call(step, 2)) !== 3)
        throw new Error('a step gave a wrong result')
      if (writes) await (await tx.use(orders)).query(`insert into placed values ('${randomUUID()}')`)
    })
  return (inFlight, forMs) => closedLoopRate(place, inFlight, forMs)
}
