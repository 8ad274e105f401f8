import { commandHint } from '../../platform/base/internal.ts'
import { txError, withSession } from '../../sql/internal.ts'
import type { CoordinatorInfo } from '../log/decision-log.ts'
import { identityOfLog } from '../log/open.ts'
import type { TransactionsOptions } from '../options.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/** Stands for the decision log among the database names. It is not a valid database name. */
export const LOG = ':log'

/**
 * The resources of a process, as the log stores them with a lease: each database as `NAME` and as `NAME@IDENTITY`, and
 * the log itself. Only a process with all of them can acquire the lease. A different database of the same name would
 * seem to have lost its prepared branches, and a copy of the log would let two processes own one coordinator id.
 */
export async function identitiesOf(
  log: TransactionsOptions['log'],
  databases: readonly ResourceManager[],
): Promise<readonly string[]> {
  const reached = databases.map(async (database) => {
    const identity = await withSession(database, (session) => database.dialect.identity(session))
    return identity === undefined ? [database.name] : [database.name, `${database.name}@${identity}`]
  })
  const names = (await Promise.all(reached)).flat()
  const identity = await identityOfLog(log)
  return identity === undefined ? names : [...names, `${LOG}@${identity}`]
}

/** Names of the coordinator's databases that the caller lacks. */
export function missingNames({ missing }: CoordinatorInfo): readonly string[] {
  return [...new Set(missing.map((each) => each.split('@')[0]!))]
}

/**
 * Fails if an unfinished coordinator used another log (`TX_LOG_COPIED`), or another database under one of these names
 * (`TX_WRONG_DATABASE`).
 */
export function checkIdentities(
  coordinators: readonly CoordinatorInfo[],
  identities: readonly string[],
): void {
  const unfinished = coordinators.filter(({ isFinished }) => !isFinished)
  const original = unfinished.find((coordinator) => missingNames(coordinator).includes(LOG))
  if (original) {
    const databases = identities.filter((each) => !each.includes('@')).join(', ')
    const text = `the log is a copy, and ${original.name}/${original.epoch}/… in ${databases} may be decided in the original: configure the original; if it is permanently gone, or was upgraded with pg_upgrade, run fenbu tx resolve --replaced ${LOG}`
    throw txError('TX_LOG_COPIED', text)
  }
  const name = unfinished.flatMap(missingNames).find((each) => identities.includes(each))
  if (name === undefined) return
  throw txError(
    'TX_WRONG_DATABASE',
    `${name} is not the database that the log knows by this name: check its path or URL; if the old database is permanently gone, or was upgraded with pg_upgrade, run ${commandHint('fenbu tx resolve', [], { replaced: name })}`,
  )
}

/**
 * The stored identities that no longer exist because the PostgreSQL server of `name` was replaced, as by `pg_upgrade`: those of
 * `name` and of the other databases on that server, if `identities` has them on another one. A running process reconnects to
 * the new server, but its lease still names the old one.
 */
export function identitiesOnReplacedServer(
  name: string,
  coordinators: readonly CoordinatorInfo[],
  identities: readonly string[],
): readonly string[] {
  const current = identities.flatMap(postgresIdentityOf)
  const stored = [...new Set(coordinators.flatMap(({ missing }) => missing))].flatMap(postgresIdentityOf)
  const moved = stored.filter((old) =>
    current.some((now) => now.name === old.name && now.server !== old.server),
  )
  const servers = moved.filter((old) => old.name === name).map(({ server }) => server)
  return moved.filter(({ server }) => servers.includes(server)).map(({ entry }) => entry)
}

/** Parses `NAME@SYSTEM_IDENTIFIER/OID`. Empty for any other entry. */
function postgresIdentityOf(entry: string): readonly Readonly<Record<'entry' | 'name' | 'server', string>>[] {
  const [, name, server] = /^(.+)@(-?\d+)\/\d+$/.exec(entry) ?? []
  return name === undefined || server === undefined ? [] : [{ entry, name, server }]
}
