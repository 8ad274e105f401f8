// Runs the transfers of one variant. Each has its own process: once fenbu follows a transaction through `await`, Node 20 makes
// every promise of the process slower, also those of code that does not use it.
import pg from 'pg'
import { plainCommits, rawTwoPhase } from './raw.js'
import { answerRounds } from './turns.js'

const { way, urls, decisions, accounts, connections } = JSON.parse(process.argv[2])
const pools = urls.map(
  (connectionString) => new pg.Pool({ connectionString, max: connections, idleTimeoutMillis: 0 }),
)
const WAYS = {
  fenbu: fenbuTransfers,
  raw: () => rawTwoPhase(pools, decisions),
  plain: () => ({ transfer: plainCommits(pools), close() {} }),
}
const { transfer, close } = await WAYS[way]()

answerRounds(
  (slot, atATime) => transfer(slot + atATime * Math.floor((Math.random() * accounts) / atATime)),
  async () => {
    await close()
    await Promise.all(pools.map((pool) => pool.end()))
  },
)

async function fenbuTransfers() {
  const { connect } = await import('fenbu/transaction')
  const [left, right] = pools
  const transactions = await connect({ log: urls[0], databases: { left, right } })
  const text = 'update account set balance = balance + $1 where id = $2'
  return {
    transfer: (account) =>
      transactions.run((tx) =>
        Promise.all([
          tx.use(left).then((client) => client.query(text, [-1, account])),
          tx.use(right).then((client) => client.query(text, [1, account])),
        ]),
      ),
    close: () => transactions.close(),
  }
}
