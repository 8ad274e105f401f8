// Each function prepares an empty database for one test.
import { rm } from 'node:fs/promises'
import { onTestFinished } from 'vitest'
import { engineFolder } from '../../interop/engine-folder.ts'
import { firstValue, startFailoverPair } from '../../interop/postgres-failover.ts'
import { startRealPgBouncer } from '../../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../../interop/shared-engines.ts'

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
