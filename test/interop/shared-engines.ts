// Engines that are started once for a whole test run. A test that kills, freezes or reconfigures its engine starts a private
// one with `real-*.ts` instead. `stop` does nothing here: it lets a contract suite take either kind.
import { defaultBuild, type EngineBuild } from './conda.ts'
import type { EngineName } from './engine-pool.ts'

export interface SharedEngine {
  readonly url: string
  stop(): Promise<void>
}

/** A new, empty database on a PostgreSQL server that allows prepared transactions. It is dropped after the test file. */
export async function sharedPostgres(): Promise<SharedEngine> {
  return { url: (await request('postgres')).url, stop }
}

/** The same on MariaDB or MySQL. `XA RECOVER` also lists the branches of other tests. */
export async function sharedMariaDb(build: EngineBuild = defaultBuild): Promise<SharedEngine> {
  return { url: (await request('mariadb', build)).url, stop }
}

/** An unused database number on Redis or Valkey. Pub/sub channels are shared with other tests. */
export async function sharedRedis(build: EngineBuild = defaultBuild): Promise<SharedEngine> {
  const { url, serial } = await request('redis', build)
  return { url: `${url}/${serial}`, stop }
}

/** A new, empty chroot on ZooKeeper. `host` and `port` reach the whole tree. */
export async function sharedZooKeeper(): Promise<SharedEngine & { host: string; port: number }> {
  const { url, port, serial } = await request('zookeeper')
  const { connect } = await import('../../src/coordination/internal.ts')
  const client = await connect(url)
  await client.create(`/test-${serial}`, new Uint8Array()).finally(() => client.close())
  return { url: `${url}/test-${serial}`, host: '127.0.0.1', port, stop }
}

/** RabbitMQ with its management plugin. Tests share the virtual host `/`, so they need unique queue names. */
export async function sharedRabbitMq(
  build: EngineBuild = defaultBuild,
): Promise<SharedEngine & { port: number; managementPort: number }> {
  const { port, managementPort } = await request('rabbitmq', build)
  return { url: `amqp://127.0.0.1:${port}`, port, managementPort, stop }
}

/** etcd. Tests share its key space, so they need unique keys. */
export async function sharedEtcd(): Promise<SharedEngine> {
  return { url: (await request('etcd')).url, stop }
}

/** Consul. Tests share its catalog and its keys, so they need a namespace or root of their own. */
export async function sharedConsul(): Promise<SharedEngine> {
  return { url: (await request('consul')).url, stop }
}

/** Has the databases that this process has asked for dropped. `test/setup.ts` calls it after each test file. */
export async function releaseDatabases(): Promise<void> {
  await fetch(poolUrl(), { method: 'DELETE' })
}

async function request(
  name: EngineName,
  build: EngineBuild = 'debian',
): Promise<{ url: string; port: number; managementPort: number; serial: number }> {
  const response = await fetch(`${poolUrl()}/${name}/${build}`)
  if (!response.ok) throw new Error(`${name} did not start: ${await response.text()}`)
  return response.json()
}

function poolUrl(): string {
  return `${process.env['FENBU_ENGINE_POOL']}/${process.pid}`
}

async function stop(): Promise<void> {}
