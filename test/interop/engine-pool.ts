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

const STARTERS = {
  consul: () => startRealConsul(),
  etcd: () => startRealEtcd(),
  mariadb: (build: EngineBuild) => startRealMariaDb(build),
  postgres: () => startRealPostgres(['max_prepared_transactions=1000', 'max_connections=300', 'fsync=off']),
  rabbitmq: (build: EngineBuild) => startRealRabbitMq(true, build),
  redis: (build: EngineBuild) => startRealRedis(['--databases', '10000'], build),
  zookeeper: () => startRealZooKeeper(),
}

export type EngineName = keyof typeof STARTERS

/**
 * Vitest's global setup. Runs a loopback HTTP server that starts each engine on the first request for it and stops all of
 * them after the last test file. `GET /<engine>/<build>` returns the engine's addresses and a number that no other
 * request gets. Tests use it through `shared-engines.ts`.
 */
export default async function setup(): Promise<() => Promise<void>> {
  const engines = new Map<string, ReturnType<(typeof STARTERS)[EngineName]>>()
  let serial = 0
  const server = createServer(({ url = '' }, response) => {
    // A busy test process could send its next request on an idle connection just as this server closes it.
    response.setHeader('connection', 'close')
    const [, name, build] = url.split('/') as [string, EngineName, EngineBuild]
    const engine = engines.get(url) ?? STARTERS[name](build)
    engines.set(url, engine)
    engine.then(
      (started) => response.end(JSON.stringify({ ...started, serial: ++serial })),
      (error) => response.writeHead(500).end(String(error)),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  process.env['FENBU_ENGINE_POOL'] = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return async () => {
    server.close().closeAllConnections()
    await Promise.allSettled([...engines.values()].map(async (engine) => (await engine).stop()))
  }
}
