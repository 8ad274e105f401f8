import { isFenbuError, optionError, shown, shownError } from '../../platform/base/index.ts'
import { sharesPool } from '../../platform/sql/internal.ts'
import type { WorkflowsOptions } from '../options.ts'
import { request, WorkflowDatabase } from './database.ts'

/** The expressions for the name of the current database. */
const DATABASE_NAME = { postgres: 'current_database()::text', mysql: 'database()' }

/** Opens the option `leaseClient`. A worker would give up the runs that it does not find there, so a wrong database is refused. */
export async function openLeaseDatabase(
  where: string,
  main: WorkflowDatabase,
  { leaseClient, ...options }: WorkflowsOptions,
): Promise<WorkflowDatabase | undefined> {
  if (leaseClient === undefined) return undefined
  const refusal = (text: string): Error => optionError('OPTION_INVALID', `${where}: leaseClient ${text}`)
  const { dialect } = main
  if (dialect === 'sqlite') throw refusal('cannot help on SQLite, which has one writer: leave it out')

  const lease = await WorkflowDatabase.open(
    `${where}: leaseClient`,
    leaseClient,
    { ...options, createTables: false },
    main.clock,
  )
  if (lease.dialect !== dialect)
    throw refusal(`is a client of ${lease.dialect}: give it the same database as the client`)
  if (sharesPool(main.local, lease.local))
    throw refusal('has the same pool as the client: give it a pool of its own')

  const tableOf = (database: WorkflowDatabase): Promise<string> =>
    request(where, async (signal) => {
      const [row] = await database.query<{ name: string }>(
        `select ${DATABASE_NAME[dialect]} as name`,
        [],
        signal,
      )
      return `${row?.name}.${database.table}`
    })
  const expected = await tableOf(main)
  const found = await tableOf(lease)
  if (found !== expected)
    throw refusal(
      `uses ${shown(found)}, and the client ${shown(expected)}: give both the same database and schema`,
    )

  // The first late statement may come weeks later, so an update of no row checks the privileges now.
  const update = `update ${lease.table} set stamp = stamp where name = $1 and id = $1`
  await request(where, (signal) =>
    lease.query(update, [''], signal).catch((error: unknown) => {
      if (isFenbuError(error)) throw error
      throw refusal(
        `cannot update a run (${shownError(error)}): give it the privileges and the server of the client`,
      )
    }),
  )
  return lease
}
