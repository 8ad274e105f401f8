// One application process: commits orders through a client, with or without an event, for as long as it is asked to.
import { createRequire } from 'node:module'
import pg from 'pg'
import { connect } from '../../dist/mq/index.js'
import { openOutbox } from '../../dist/transaction/index.js'
import { generatePrisma } from '../../test/sql/clients/clients.mjs'

const { client: name, url, brokerUrl, connections } = JSON.parse(process.argv[2])
const load = createRequire(new URL('../../test/interop/package.json', import.meta.url))

/** Each returns the client, and a transaction that inserts each row with a statement of its own and then calls `more`. */
const CLIENTS = {
  prisma() {
    const adapter = new (load('@prisma/adapter-pg').PrismaPg)({ connectionString: url, max: connections })
    const client = new (load(generatePrisma('postgres')).PrismaClient)({ adapter })
    const commit = (itemIds, more) =>
      client.$transaction(async (tx) => {
        for (const itemId of itemIds) await tx.item.create({ data: { itemId } })
        await more?.(tx)
      })
    return { client, commit, close: () => client.$disconnect() }
  },
  pg() {
    const client = new pg.Pool({ connectionString: url, max: connections })
    const commit = async (itemIds, more) => {
      const tx = await client.connect()
      await tx.query('begin')
      for (const itemId of itemIds) await tx.query('insert into item values ($1)', [itemId])
      await more?.(tx)
      await tx.query('commit')
      tx.release()
    }
    return { client, commit, close: () => client.end() }
  },
}

const { client, commit, close } = CLIENTS[name]()
const mq = await connect(brokerUrl)
const placed = mq.topic(`placed.${name}`)
// The subscription's durable queue keeps the events.
await (await placed.subscribe('delivery', () => {})).close()
const counts = { stored: 0, confirmed: 0 }
const topic = {
  name: placed.name,
  publish: (event, options) => placed.publish(event, options).then(() => void counts.confirmed++),
}
const outbox = await openOutbox(client, { service: 'shop', topics: [topic] })
let lastId = 0
let lastItemId = 0

/** A round with events ends when the broker has confirmed the last of them. */
async function round({ way, atATime, writes, forMs }) {
  const [startMs, firstId, cpu] = [performance.now(), lastId, process.cpuUsage()]
  const work = async () => {
    while (performance.now() - startMs < forMs) {
      const orderId = ++lastId
      await commit(
        Array.from({ length: writes }, () => ++lastItemId),
        way === 'outbox' ? (tx) => outbox.publish(tx, topic, { orderId, sku: 'HHKB' }) : undefined,
      )
    }
  }
  await Promise.all(Array.from({ length: atATime }, work))
  const [commits, ms] = [lastId - firstId, performance.now() - startMs]
  if (way === 'outbox') {
    counts.stored += commits
    await outbox.flush()
  }
  const { user, system } = process.cpuUsage(cpu)
  return { commits, ms, drainMs: performance.now() - startMs - ms, cpuUs: user + system, ...counts }
}

process.on('message', async (question) => process.send(await round(question)))
process.once('disconnect', async () => {
  await outbox.close()
  await Promise.all([mq.close(), close()])
})
process.send('ready')
