// The engines of the day: PostgreSQL with a synchronous standby behind PgBouncer, RabbitMQ, and perhaps three fenbu servers.
import pg from 'pg'
import type { EngineBuild } from '../interop/conda.ts'
import { firstValue, startFailoverPair } from '../interop/postgres-failover.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { ClusterProcesses } from '../server/cluster/processes/cluster-processes.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'

export const SERVICES = ['stock', 'delivery', 'orders'] as const

/** By default PgBouncer waits 15 s after a failed login, which would only make each failover longer. */
const PGBOUNCER = ['server_login_retry = 1', 'max_client_conn = 500']

/** The engine of the registry, the locks and the sessions. */
export type Store = 'PostgreSQL' | 'a fenbu cluster'

export type Engines = Awaited<ReturnType<typeof startEngines>>

/** `own` gets each engine, and must stop it after the test. */
export async function startEngines(own, brokerBuild: EngineBuild, store: Store) {
  const starts = [
    startPostgres(own),
    startRealRabbitMq(false, brokerBuild).then(own),
    store === 'PostgreSQL' ? undefined : loopbackHosts(3).then(ClusterProcesses.start).then(own),
  ]
  // After a failed start, `own` must still get the other engines.
  await Promise.allSettled(starts)
  const [{ postgres, databaseUrl }, broker, cluster] = await Promise.all(starts)
  const brokerUrl = `amqp://127.0.0.1:${broker.port}`

  return {
    postgres,
    broker,
    brokerUrl,
    cluster,
    /** All that the application is told. */
    env: {
      FENBU_URL: cluster ? `fenbu://${cluster.places.addresses.join()}` : databaseUrl('log'),
      FENBU_MQ_URL: brokerUrl,
      DECISION_LOG_URL: databaseUrl('log'),
      ORDERS_DATABASE_URL: databaseUrl('orders'),
      STOCK_DATABASE_URL: databaseUrl('stock'),
      DELIVERY_DATABASE_URL: databaseUrl('delivery'),
      SESSION_SECRET: 'the secret of the cookies',
      STOCK_TOKEN: 'the token of the orders service',
    },
    /** Returns the rows of a statement in the database of a service, or in `log`. */
    async sql(database: string, text: string, values?: unknown[]) {
      const client = new pg.Client(databaseUrl(database))
      await client.connect()
      return (await client.query(text, values).finally(() => client.end())).rows
    },
  }
}

async function startPostgres(own) {
  const postgres = await startFailoverPair(own, 'synchronous')
  for (const service of SERVICES) await firstValue(postgres.url, `create database ${service}`)
  const pooler = own(await startRealPgBouncer(postgres.url, PGBOUNCER))
  return { postgres, databaseUrl: (name: string) => new URL(name, pooler.url).href }
}
