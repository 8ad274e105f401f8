// Each function prepares an empty database for one test.
import { rm } from 'node:fs/promises'
import { onTestFinished } from 'vitest'
import { engineFolder } from '../../interop/engine-folder.ts'
import { firstValue, startFailoverPair } from '../../interop/postgres-failover.ts'
import { startRealPgBouncer } from '../../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../../interop/shared-engines.ts'
import { openDatabase } from './databases.ts'
import { openWorker } from './workload.ts'

export async function postgresUrl(): Promise<string> {
  return (await sharedPostgres()).url
}

export async function serializableUrl(): Promise<string> {
  const url = await postgresUrl()
  await firstValue(
    url,
    `alter database ${new URL(url).pathname.slice(1)} set default_transaction_isolation = serializable`,
  )
  return url
}

/** The commit of a run's end takes longer than the worker waits for a first attempt, and cannot be cancelled. */
export async function slowFinishUrl(): Promise<string> {
  const url = await postgresUrl()
  const database = await openDatabase(url)
  await (await openWorker(database)).close()
  await database.query(`create function slow() returns trigger language plpgsql as $$
    begin perform pg_sleep(0.15); return null; exception when query_canceled then return null; end $$;
    create constraint trigger slow after update on fenbu_workflow deferrable initially deferred
    for each row when (new.state in ('done', 'unread')) execute function slow()`)
  await database.close()
  return url
}

export async function pgBouncerUrl(connections: number): Promise<string> {
  const settings = [`default_pool_size = ${connections}`, 'server_round_robin = 1']
  return own(await startRealPgBouncer(await postgresUrl(), settings)).url
}

export async function sqliteUrl(): Promise<string> {
  const directory = await engineFolder('sqlite')
  onTestFinished(() => rm(directory, { recursive: true }))
  return `sqlite:${directory}/shop.db`
}

export function synchronousPair() {
  return startFailoverPair(own, 'synchronous')
}

function own(server) {
  onTestFinished(() => (server.stop ? server.stop() : server.close()))
  return server
}
