import { txError } from '../errors.ts'
import type { CoordinatorInfo } from '../log/decision-log.ts'
import { identityOfLog } from '../log/open.ts'
import type { TransactionsOptions } from '../options.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { withSession } from '../resource/session.ts'

/** No database has such a name. */
export const LOG = ':log'

/**
 * What a process can reach, as the log keeps it with an office: each database as `NAME` and as `NAME@IDENTITY`. Only who
 * reaches all of that takes the office. Another database of the same name has none of its promises, and would seem to have
 * lost them. The log itself is among them: with a copy of it, two processes would hold one office.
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

/** The names of the databases that the office has, and whoever looks has not. */
export function missingNames({ missing }: CoordinatorInfo): readonly string[] {
  return [...new Set(missing.map((each) => each.split('@')[0]!))]
}

/**
 * Fails if somebody who may have left something has another log (`TX_LOG_COPIED`), or knows another database under one of
 * the names (`TX_WRONG_DATABASE`).
 */
export function checkIdentities(
  coordinators: readonly CoordinatorInfo[],
  identities: readonly string[],
): void {
  const unfinished = coordinators.filter(({ isFinished }) => !isFinished)
  const original = unfinished.find((coordinator) => missingNames(coordinator).includes(LOG))
  if (original) {
    const databases = identities.filter((each) => !each.includes('@')).join(', ')
    const text = `the log is a copy, and ${original.name}/${original.epoch}/… in ${databases} may be decided in the original: name that; if it is gone for good, run fenbu tx resolve --replaced ${LOG}`
    throw txError('TX_LOG_COPIED', text)
  }
  const name = unfinished.flatMap(missingNames).find((each) => identities.includes(each))
  if (name === undefined) return
  throw txError(
    'TX_WRONG_DATABASE',
    `${name} is not the database that the log knows by this name: check its path or URL; if that one is gone for good, run fenbu tx resolve --replaced ${name}`,
  )
}
