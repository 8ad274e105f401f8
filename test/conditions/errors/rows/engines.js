// If every address of a host refuses the connection, Node's error is an AggregateError with an empty message.
import assert from 'node:assert/strict'
import dns from 'node:dns'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { closing, defer, forEach, given, until } from '../../cell.js'
import { openPool, sqliteUrl } from '../../setups/sql.js'

const CONDITION = 'a host with two addresses'
const ADDRESSES = [
  { address: '127.0.0.1', family: 4 },
  { address: '::ffff:127.0.0.1', family: 6 },
]

function giveHostsTwoAddresses() {
  const { lookup } = dns
  const use = (replacement) => {
    dns.lookup = replacement
    syncBuiltinESMExports()
  }
  use((_host, options, done) =>
    setImmediate(() => (options.all ? done(null, ADDRESSES) : done(null, '127.0.0.1', 4))),
  )
  defer(() => use(lookup))
}

/** `use` gets the URL, and rejects or resolves with the text of a status. */
const unreachable = (scheme, use, more) => ({
  needs: ['ports'],
  conditions: [CONDITION],
  ...more,
  async check() {
    giveHostsTwoAddresses()
    const [port] = given.ports
    const [plain] = await once(connect(port, 'localhost'), 'error')
    assert.deepEqual([plain.name, plain.message], ['AggregateError', ''], 'control')

    const url = `${scheme}://localhost:${port}${['postgres', 'mysql'].includes(scheme) ? '/shop' : ''}`
    assert.match(await use(url).catch(({ message }) => message), /ECONNREFUSED/)
  },
})

async function selectOne(dialect) {
  const { Kysely, sql } = await import('kysely')
  const db = new Kysely({ dialect })
  defer(() => db.destroy())
  await sql`select 1`.execute(db)
}

const WAIT = { timeoutMs: 2_000 }

export const rows = {
  ...forEach(['etcd', 'consul', 'nacos', 'redis', 'postgres', 'mysql'], (scheme) => ({
    [`status of a registry on ${scheme}`]: unreachable(
      scheme,
      async (url) => {
        const registry = closing(
          await (await import('fenbu/registry')).openRegistry(url, { cacheFolder: false }),
        )
        await registry.ready(WAIT).catch(() => {})
        return until('problem', () => registry.status().problem)
      },
      { covers: ['registry RegistryStatus.problem'] },
    ),
  })),
  ...forEach(['zookeeper', 'etcd', 'consul', 'nacos', 'redis', 'postgres', 'mysql'], (scheme) => ({
    [`connect to ${scheme}`]: unreachable(scheme, async (registry) =>
      (await import('fenbu')).connect({ registry }, { ...WAIT, registry: { cacheFolder: false } }),
    ),
  })),
  ...forEach(['etcd', 'redis', 'postgres', 'mysql'], (scheme) => ({
    [`locks on ${scheme}`]: unreachable(
      scheme,
      async (url) => closing((await import('fenbu/lock')).connect(url)).lock('a'),
      { gate: scheme === 'etcd' ? [CONDITION] : [] },
    ),
  })),
  ...forEach(['fenbu', 'redis', 'postgres', 'mysql'], (scheme) => ({
    [`sessions on ${scheme}`]: unreachable(scheme, async (url) =>
      closing(await (await import('fenbu/session')).connect(url, { namespace: 'shop' })).create({ a: 1 }),
    ),
  })),
  ...forEach(['fenbu', 'etcd'], (scheme) => ({
    [`data sets on ${scheme}`]: unreachable(scheme, async (kv) =>
      closing(await (await import('fenbu')).connect({ kv }))
        .kv('a', { consistency: 'cp' })
        .get('a', WAIT),
    ),
  })),
  ...forEach(['postgres', 'mysql'], (scheme) => {
    const onPool = (use) =>
      unreachable(scheme, async (url) => {
        given[scheme] = url
        return use(await openPool(scheme))
      })
    return {
      [`ids on ${scheme}`]: unreachable(scheme, async (url) =>
        closing((await import('fenbu/id')).connect(url))
          .strict('a')
          .take(),
      ),
      [`separate ids of an application on ${scheme}`]: unreachable(scheme, async (ids) =>
        closing(await (await import('fenbu')).connect({ ids }))
          .idSources.strict('a')
          .take(),
      ),
      [`decision log on ${scheme}`]: unreachable(scheme, async (log) => {
        const { connect, openSqlite } = await import('fenbu/transaction')
        return connect({ log, databases: { db: closing(await openSqlite(sqliteUrl())) } })
      }),
      [`DAL on ${scheme}`]: unreachable(scheme, async (url) =>
        selectOne((await import('fenbu/dal')).dialect(url)),
      ),
      [`inbox on ${scheme}`]: onPool(async (pool) => (await import('fenbu/transaction')).openInbox(pool)),
      [`workflows on ${scheme}`]: onPool(async (pool) =>
        (await import('fenbu/workflow')).openWorkflows(pool),
      ),
      [`transactions on ${scheme}`]: onPool(async (db) =>
        (await import('fenbu/transaction')).connect({ log: 'sqlite:log.db', databases: { db } }),
      ),
    }
  }),
  'status of a replica': unreachable(
    'postgres',
    async (url) => {
      const { sharded } = await import('fenbu/dal')
      const dialect = sharded({ sources: { ds0: { primary: given.postgres, replicas: [url] } }, tables: {} })
      await selectOne(dialect)
      return until('problem', () => dialect.replicas[0].problem?.match(/DAL_.*/)?.[0])
    },
    { needs: ['ports', 'postgres'], covers: ['dal ReplicaStatus.problem'] },
  ),
  'status of a queue client': unreachable(
    'amqp',
    async (url) => {
      const mq = closing((await import('fenbu/mq')).connect(url))
      await mq.ready(WAIT).catch(() => {})
      return until('problem', () => mq.status.problem)
    },
    { covers: ['mq MqClientStatus.problem'] },
  ),
}
