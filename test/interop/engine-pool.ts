import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { EngineBuild } from './conda.ts'
import { startRealConsul } from './real-consul.ts'
import { startRealEtcd } from './real-etcd.ts'
import { startRealMariaDb } from './real-mariadb.ts'
import { startRealPostgres } from './real-postgres.ts'
import { startRealRabbitMq } from './real-rabbitmq.ts'
import { startRealRedis } from './real-redis.ts'
import { startRealZooKeeper } from './real-zookeeper.ts'
import { MARIADB_DATABASES, POSTGRES_DATABASES, type TestDatabases } from './test-databases.ts'

/** Autovacuum would visit each of the many databases once a minute. */
const POSTGRES_SETTINGS = [
  'max_prepared_transactions=1000',
  'max_connections=300',
  'fsync=off',
  'autovacuum=off',
]

const STARTERS = {
  consul: () => startRealConsul(),
  etcd: () => startRealEtcd(),
  mariadb: (build: EngineBuild) => startRealMariaDb(build, ['--max-connections=300']),
  postgres: () => startRealPostgres(POSTGRES_SETTINGS),
  rabbitmq: (build: EngineBuild) => startRealRabbitMq(true, build),
  redis: (build: EngineBuild) => startRealRedis(['--databases', '10000'], build),
  zookeeper: () => startRealZooKeeper(),
}

export type EngineName = keyof typeof STARTERS

const DATABASES: Partial<Record<EngineName, TestDatabases>> = {
  mariadb: MARIADB_DATABASES,
  postgres: POSTGRES_DATABASES,
}

/**
 * Vitest's global setup. Runs a loopback HTTP server for `shared-engines.ts`, which starts each engine on the first request for
 * it and stops all of them after the last test file.
 *
 * - `GET /<pid>/<engine>/<build>` returns the engine's addresses and a number that no other request gets. On an SQL engine it
 *   also creates a database, to which the URL leads.
 * - `DELETE /<pid>` drops the databases of that test process, in the background.
 */
export default async function setup(): Promise<() => Promise<void>> {
  const pool = new EnginePool()
  const server = createServer(({ method, url = '' }, response) => {
    // A busy test process could send its next request on an idle connection just as this server closes it.
    response.setHeader('connection', 'close')
    const [, pid, name, build] = url.split('/') as [string, string, EngineName, EngineBuild]
    if (method === 'DELETE') {
      pool.release(pid)
      response.end()
      return
    }
    pool.acquire(pid, name, build).then(
      (engine) => response.end(JSON.stringify(engine)),
      (error) => response.writeHead(500).end(String(error)),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  process.env['FENBU_ENGINE_POOL'] = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return async () => {
    server.close().closeAllConnections()
    await pool.close()
  }
}

class EnginePool {
  #engines = new Map<string, ReturnType<(typeof STARTERS)[EngineName]>>()
  #serial = 0
  /** The functions that drop the databases of each test process. */
  #drops = new Map<string, (() => Promise<void>)[]>()
  #dropping = Promise.resolve()

  async acquire(pid: string, name: EngineName, build: EngineBuild): Promise<object> {
    const key = `${name}/${build}`
    if (!this.#engines.has(key)) this.#engines.set(key, STARTERS[name](build))
    const engine = await this.#engines.get(key)
    const serial = ++this.#serial
    const databases = DATABASES[name]
    if (!databases) return { ...engine, serial }

    const database = `test_${serial}`
    await databases.create(engine.url, database)
    this.#drops.set(pid, [
      ...(this.#drops.get(pid) ?? []),
      () => databases.dropIfUnused(engine.url, database),
    ])
    return { url: engine.url.replace(/[^/]*$/, database), serial }
  }

  release(pid: string): void {
    // A database that stays only takes up memory until the run ends, so a failure here fails no test.
    for (const drop of this.#drops.get(pid) ?? [])
      this.#dropping = this.#dropping
        .then(drop)
        .catch((error) => console.warn(`A test database was not dropped: ${error}`))
    this.#drops.delete(pid)
  }

  async close(): Promise<void> {
    await this.#dropping
    await Promise.allSettled([...this.#engines.values()].map(async (engine) => (await engine).stop()))
  }
}
