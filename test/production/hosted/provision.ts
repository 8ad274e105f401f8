// The operator's work before the first deployment on hosted engines.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { firstValue } from '../../interop/postgres-failover.ts'
import { withChannel } from '../checks.ts'
import type { Day } from '../day.ts'
import { ROLE } from '../engines.ts'
import { runFenbu } from '../releases.ts'
import { waitFor } from '../wait-for.ts'
import { BROKER_PASSWORD } from './broker.ts'
import { DELIVERY_MIGRATION } from './edits.ts'

/** The value of `--for` for each database. */
const SCHEMA_MODULES = {
  log: 'log,registry,lock,session',
  orders: 'transaction,workflow',
  stock: 'inbox',
  delivery: 'inbox',
}

export async function provision(day: Day): Promise<void> {
  await createTables(day)
  for (const service of Object.keys(day.engines.broker.urls)) await importTopology(day, service)
}

async function createTables({ engines, releases }: Day): Promise<void> {
  await engines.sql('delivery', DELIVERY_MIGRATION)
  for (const [database, modules] of Object.entries(SCHEMA_MODULES)) {
    await engines.sql(database, await runFenbu(releases, 'schema', 'sql', 'postgres', '--for', modules))
    await engines.sql(
      database,
      `grant select, insert, update, delete on all tables in schema public to ${ROLE}`,
    )
  }

  // Only the application's own tables need a grant on their sequences.
  await engines.sql('orders', `grant usage on reports_id_seq to ${ROLE}`)
  await engines.sql('delivery', `grant usage on deliveries_id_seq to ${ROLE}`)

  for (const variable of Object.keys(engines.ownerEnv))
    await expect(firstValue(engines.env[variable], 'create table forbidden ()')).rejects.toThrow(
      'permission denied',
    )
}

async function importTopology(day: Day, service: string): Promise<void> {
  const [node] = day.engines.broker.nodes
  const embedded = { FENBU_URL: 'embedded:', FENBU_MQ_URL: '' }
  const file = join(day.output, `definitions-${service}.json`)
  const definitions = await day.deployment.runScript('print-definitions.cjs', service, embedded)
  writeFileSync(file, definitions)
  await node.control('add_user', service, BROKER_PASSWORD)
  await node.control('import_definitions', file)

  // The import continues after the command has ended, and creates the bindings last.
  const { exchanges, bindings } = JSON.parse(definitions)
  const lists = async (names, ...command) => {
    const output = await node.control(...command)
    return names.every((name) => output.includes(name))
  }
  const pairs = bindings.map(({ source, destination }) => `${source}\t${destination}`)
  await waitFor('the imported exchanges', () =>
    lists(
      exchanges.map(({ name }) => name),
      'list_exchanges',
    ),
  )
  await waitFor('the imported bindings', () =>
    lists(pairs, 'list_bindings', 'source_name', 'destination_name'),
  )

  const redeclare = (channel) => channel.assertQueue('bookings', { arguments: { 'x-queue-type': 'quorum' } })
  await expect(withChannel(day, redeclare, `${service}:${BROKER_PASSWORD}`)).rejects.toThrow(
    'configure access',
  )
}
