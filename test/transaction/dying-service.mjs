// One side of transactions across services, until it is killed. There is a service for each point; as the callee it halts
// there the first time, and says so.
import { openRegistry } from '../../dist/registry/index.js'
import { createRpcClient, createRpcServer } from '../../dist/rpc/index.js'
import { connect, openSqlite } from '../../dist/transaction/index.js'

const { log, urls, points, address } = JSON.parse(process.argv[2])
const LONG_TIMEOUTS = {
  timeoutMs: 600_000,
  lockTimeoutMs: 600_000,
  commitTimeoutMs: 600_000,
  leaseMs: 600_000,
}
const OPEN = {
  sqlite: openSqlite,
  mysql: async (url) => (await import('mysql2/promise')).createPool(url),
  postgres: async (url) => new (await import('pg')).Pool({ connectionString: url }),
}
const databases = {}
for (const [name, url] of Object.entries(urls)) databases[name] = await OPEN[url.split(':')[0]](url)
const transactions = await connect({ log, databases, ...LONG_TIMEOUTS })
const note = async (tx, database, text) =>
  (await tx.use(database)).query(`insert into effect values ('${text}')`)

async function callee() {
  const server = await createRpcServer({ host: '127.0.0.1' })
  const ahead = new Set(points)
  for (const point of points) {
    const reach = (here) =>
      here.replace(' ', '-') === point &&
      ahead.delete(point) &&
      new Promise(() => ahead.size === 0 && process.send('halted'))
    const { work, fenbuPart } = transactions.participant(databases[point], {
      work: (tx) => note(tx, databases[point], point).then(() => reach('at-work')),
    })
    let wasCalled = false
    await server.provide(point, {
      work() {
        wasCalled = true
        return work().then(() => reach('before-answer'))
      },
      async fenbuPart(wanted, ...ticket) {
        // That is no vote yet.
        if (wanted === 'prepared' && !wasCalled) return fenbuPart(wanted, ...ticket)
        await reach(`before-${wanted}`)
        return fenbuPart(wanted, ...ticket).finally(() => reach(`after-${wanted}`))
      },
    })
  }
  process.send(server.address)
}

async function caller() {
  const services = points.map((point) => `${point}=${address.host}:${address.port}`)
  const registry = await openRegistry(`static:${services.join(';')}`)
  const client = createRpcClient({ registry, timeoutMs: 600_000 })
  const runs = points.map((point) => {
    const service = transactions.service(point, client.service(point))
    return transactions.run(async (tx) => {
      await service.in(tx).work()
      await note(tx, databases.left, point)
      if (point.endsWith('back')) throw new Error('changed my mind')
    })
  })
  await Promise.allSettled(runs)
}

process.on('disconnect', () => process.exit(1))
await (address ? caller() : callee())
