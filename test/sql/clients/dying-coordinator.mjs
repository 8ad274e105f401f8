// Inserts an item through two ORM clients, and is killed with both branches prepared: before or after the decision is logged.
import pg from 'pg'
import { connect } from '../../../dist/transaction/index.js'
import { openClient } from './clients.mjs'

const [name, logUrl, leftUrl, rightUrl, moment] = process.argv.slice(2)
const [left, right] = [await openClient(name, leftUrl), await openClient(name, rightUrl)]
const client = new pg.Client(logUrl)
await client.connect()
const log = {
  on: client.on.bind(client),
  async query(text, values) {
    if (!text.includes('insert into fenbu_decision')) return client.query(text, values)
    if (moment === 'after') await client.query(text, values)
    process.kill(process.pid, 'SIGKILL')
  },
}
const transactions = await connect({
  log,
  databases: { left: left.client, right: right.client },
  leaseMs: 60_000,
})
await transactions.run(async (tx) => {
  for (const orm of [left, right]) await orm.insert(await tx.use(orm.client), 1)
})
