// The engines of the rows, the count of their objects, and the network that resets their connections.
import { closing, defer, forEach, given, uniqueName, until } from '../cell.js'
import { openPool, sqliteUrl } from '../setups/sql.js'

const LOCAL = ['fenbu', 'amqp', 'sqlite']

/** One row for each engine. `on` has the fields that differ, by engine. */
export function onEach(engines, title, { on = {}, ...row }) {
  return forEach(engines, (engine) => ({
    [`${title} on ${engine}`]: {
      ...row,
      engine,
      needs: LOCAL.includes(engine) ? [] : [engine],
      ...on[engine],
    },
  }))
}

export class Network {
  #proxies = []
  #hasFaults

  constructor(hasFaults) {
    this.#hasFaults = hasFaults
  }

  /** Returns a URL that reaches the engine through this network. */
  async to(url) {
    if (!this.#hasFaults) return url
    const { FaultProxy } = await import('fenbu/testing')
    const { hostname, port } = new URL(url)
    const proxy = closing(await FaultProxy.open({ host: hostname, port: Number(port) }))
    this.#proxies.push(proxy)
    return Object.assign(new URL(url), { port: proxy.address.port }).href
  }

  /** Waits for a connection, because a client of HTTP may have none between two requests, and resets all. */
  async dropConnections() {
    await until('connection to reset', () => this.#proxies.some(({ connections }) => connections > 0))
    await Promise.all(this.#proxies.map((proxy) => proxy.dropConnections()))
  }
}

async function startInThread(options) {
  return closing(await (await import('fenbu/testing')).startServer(options))
}

async function openSql(engine, schema) {
  const pool = await openPool(engine)
  const query = (text) => pool.query(text).then((result) => result.rows ?? result[0])
  async function countObjects() {
    // Commit markers are deleted in large batches, after a few seconds.
    const tables = await query(
      `select table_name as name from information_schema.tables where table_schema = ${schema} and table_name <> 'fenbu_receipt'`,
    )
    const counts = tables.map(({ name }) => `(select count(*) from ${name})`)
    return Number((await query(`select ${[0, ...counts].join(' + ')} as total`))[0].total)
  }
  return { url: given[engine], countObjects }
}

/** Not `fetch`, which keeps a timer of each request for a while. */
async function requestJson(url, path, body) {
  const [{ request }, { json }] = await Promise.all([import('node:http'), import('node:stream/consumers')])
  return new Promise((resolve, reject) => {
    request(`http://${new URL(url).host}${path}`, { method: body ? 'POST' : 'GET' }, (answer) =>
      resolve(json(answer)),
    )
      .on('error', reject)
      .end(JSON.stringify(body))
  })
}

const ENGINES = {
  /** In the cell's own thread, unlike `fenbu` and `amqp`, so that its heap is measured. */
  async server() {
    const { startServer } = await import('fenbu/server')
    return { url: closing(await startServer({ port: 0, data: uniqueName() })).url }
  },
  async fenbu() {
    const { url } = await startInThread()
    const client = closing((await import('fenbu/coordination')).connect(url))
    return { url, countObjects: () => client.allChildrenNumber('/') }
  },
  amqp: async () => ({ url: (await startInThread({ only: ['mq'] })).amqpUrl }),
  sqlite: () => ({ url: sqliteUrl() }),
  postgres: () => openSql('postgres', 'current_schema()'),
  mysql: () => openSql('mysql', 'database()'),

  /** Counts the keys that never expire. */
  async redis() {
    const redis = new (await import('ioredis')).Redis(given.redis)
    defer(() => redis.quit())
    const line = new RegExp(`db${redis.options.db}:keys=(\\d+),expires=(\\d+)`)
    async function countObjects() {
      const [, keys = 0, expiring = 0] = line.exec(await redis.info('keyspace')) ?? []
      return keys - expiring
    }
    return { url: given.redis, countObjects }
  },

  etcd() {
    const namespace = uniqueName()
    const range = { key: btoa(`${namespace}/`), range_end: btoa(`${namespace}0`), count_only: true }
    const countObjects = async () => Number((await requestJson(given.etcd, '/v3/kv/range', range)).count ?? 0)
    return { url: `${given.etcd}/${namespace}`, countObjects }
  },

  /** Other tests use its catalog at the same time, so nothing is counted. */
  consul: () => ({ url: given.consul }),
}

export async function openEngine(name) {
  return name === undefined ? {} : ENGINES[name]()
}
