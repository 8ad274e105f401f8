// Halts several transactions in one database, each at another point, and is then killed with -9. Their effects are recorded
// in the table `effect`. `during` is an operation of a step, or `messages`.
import { connect, openSqlite } from '../../dist/transaction/index.js'

const [log, url, during] = process.argv.slice(2)
const LONG_TIMEOUTS = {
  timeoutMs: 600_000,
  lockTimeoutMs: 600_000,
  commitTimeoutMs: 600_000,
  leaseMs: 600_000,
}
const OPEN = {
  sqlite: () => openSqlite(url),
  mysql: async () => (await import('mysql2/promise')).createPool(url),
  postgres: async () => new (await import('pg')).Pool({ connectionString: url }),
}
const database = await OPEN[url.split(':')[0]]()
const note = async (tx, text) => (await tx.use(database)).query(`insert into effect values ('${text}')`)

let halted
const halt = () => new Promise(() => halted())
const untilHalt = (work) =>
  new Promise((resolve) => {
    halted = resolve
    work()
  })

const topic = {
  name: 'created',
  publish: (event, { messageId }) => new Promise((sent) => process.send([event, messageId], sent)).then(halt),
}
const transactions = await connect({
  log,
  databases: { database },
  keys: { database },
  service: 'shop',
  topics: [topic],
  ...LONG_TIMEOUTS,
})

async function messages() {
  await untilHalt(() => transactions.run((tx) => tx.publish(topic, 'sent')))
  await transactions.run({ key: 'request' }, (tx) => tx.publish(topic, 'committed').then(() => 'first'))
  const handle = transactions.idempotent('handler', database, async (point, tx) => {
    await note(tx, point)
    if (point === 'within') await halt()
  })
  await handle('after', { messageId: 'after' })
  await untilHalt(() => handle('within', { messageId: 'within' }))
}

async function steps() {
  const does = (operation) => async (point) => {
    const reach = (here) => operation === during && point === here && halt()
    await reach('before')
    await transactions.guarded(database, (tx) =>
      note(tx, `${point}: ${operation}`).then(() => reach('within')),
    )()
    await reach('after')
  }
  const step = transactions.step('step', {
    action: does('action'),
    confirm: does('confirm'),
    cancel: does('cancel'),
  })
  const regret = new Error('sold out')
  const run = (point) =>
    transactions
      .run((tx) => tx.call(step, point).then(() => during === 'cancel' && Promise.reject(regret)))
      .catch((error) => error === regret || Promise.reject(error))
  // The last one keeps an SQLite file locked.
  for (const point of ['before', 'after', 'within']) await untilHalt(() => run(point))
}

process.channel.ref()
await (during === 'messages' ? messages() : steps())
process.kill(process.pid, 'SIGKILL')
