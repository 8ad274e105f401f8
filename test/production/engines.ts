// The engines of the day: PostgreSQL with a synchronous standby behind PgBouncer, RabbitMQ, and perhaps three fenbu servers.
import pg from 'pg'
import { firstValue, startFailoverPair } from '../interop/postgres-failover.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { ClusterProcesses } from '../server/cluster/processes/cluster-processes.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'
import { startHostedBroker } from './hosted/broker.ts'
import { distantPort } from './hosted/distance.ts'

export const SERVICES = ['stock', 'delivery', 'orders'] as const

/** The application's role on hosted engines. Since PostgreSQL 15, a new role may not create tables. */
export const ROLE = 'shop'

/** By default PgBouncer waits 15 s after a failed login, which would only make each failover longer. */
const PGBOUNCER = ['server_login_retry = 1', 'max_client_conn = 500']

/** Hosted engines are 4 ms away and give the application restricted accounts, and their broker is a cluster. */
export type Hosting = 'local' | 'hosted'

/** The engine of the registry, the locks and the sessions. */
export type Store = 'PostgreSQL' | 'a fenbu cluster'

export type Engines = Awaited<ReturnType<typeof startEngines>>

/** `own` gets each engine, and must stop it after the test. */
export async function startEngines(own, hosting: Hosting, store: Store) {
  const starts = [
    startPostgres(own, hosting),
    hosting === 'hosted' ? startHostedBroker(own) : startLocalBroker(own),
    store === 'PostgreSQL' ? {} : startDistantCluster(own),
  ]
  // After a failed start, `own` must still get the other engines.
  await Promise.allSettled(starts)
  const [{ postgres, poolerUrl }, broker, { cluster, clusterUrl }] = await Promise.all(starts)
  const pooledUrl = (database: string) => new URL(database, poolerUrl).href
  const ownerUrl = (database: string) =>
    new URL(database === 'log' ? 'postgres' : database, postgres.url).href

  return {
    hosting,
    postgres,
    broker,
    cluster,
    /** All that the application is told, besides each service's entry of `broker.urls`. */
    env: {
      ...databaseVariables(pooledUrl),
      FENBU_URL: clusterUrl ?? pooledUrl('log'),
      SESSION_SECRET: 'the secret of the cookies',
      STOCK_TOKEN: 'the token of the orders service',
    },
    /** The environment of a migration. */
    ownerEnv: databaseVariables(ownerUrl),
    /** Returns the rows of a statement that the owner runs in the database of a service, or in `log`. */
    async sql(database: string, text: string, values?: unknown[]) {
      const client = new pg.Client(ownerUrl(database))
      await client.connect()
      return (await client.query(text, values).finally(() => client.end())).rows
    },
  }
}

function databaseVariables(urlOf: (database: string) => string) {
  return {
    DECISION_LOG_URL: urlOf('log'),
    ORDERS_DATABASE_URL: urlOf('orders'),
    STOCK_DATABASE_URL: urlOf('stock'),
    DELIVERY_DATABASE_URL: urlOf('delivery'),
  }
}

async function startPostgres(own, hosting: Hosting) {
  const postgres = await startFailoverPair(own, 'synchronous')
  for (const service of SERVICES) await firstValue(postgres.url, `create database ${service}`)

  const url = new URL(postgres.url)
  if (hosting === 'hosted') {
    await firstValue(postgres.url, `create role ${ROLE} login`)
    url.username = ROLE
  }
  const poolerUrl = new URL(own(await startRealPgBouncer(url.href, PGBOUNCER)).url)
  if (hosting === 'hosted') poolerUrl.port = await distantPort(own, poolerUrl.port)
  return { postgres, poolerUrl }
}

async function startLocalBroker(own) {
  const node = own(await startRealRabbitMq())
  const urls = Object.fromEntries(SERVICES.map((service) => [service, `amqp://127.0.0.1:${node.port}`]))
  return { nodes: [node], urls }
}

async function startDistantCluster(own) {
  const cluster = own(await ClusterProcesses.start(await loopbackHosts(3)))
  const ports = await Promise.all(
    cluster.places.addresses.map((address) => distantPort(own, address.split(':')[1])),
  )
  return { cluster, clusterUrl: `fenbu://${ports.map((port) => `127.0.0.1:${port}`)}` }
}
