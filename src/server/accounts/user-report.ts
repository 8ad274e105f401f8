import { log, warnAtStart } from '../../platform/telemetry/index.ts'
import type { UserOverview } from '../broker/internal.ts'

/** Number of names in one warning. */
const NAMES_MAX = 12

/** Logs where the broker's users come from, and warns of those that the operator may not expect. */
export function reportUsers({
  configured,
  stored,
  storedAdministrators,
  hasDefaultGuest,
}: UserOverview): void {
  const sources = [
    ...(configured > 0 ? [`${configured} from the configuration (--users, --amqp-users or mq.users)`] : []),
    ...(stored.length > 0
      ? [`${stored.length} stored in the data directory (definitions or the management API)`]
      : []),
    ...(hasDefaultGuest ? ['the default administrator guest, from localhost only'] : []),
  ]
  log('users.loaded', { sources: sources.join('; ') || 'none', configured, stored: stored.length })

  if (configured === 0) return

  const administrators = new Set(storedAdministrators)
  warnOfStored('administrators', storedAdministrators)
  warnOfStored(
    'users',
    stored.filter((name) => !administrators.has(name)),
  )
}

/** Warns of the removed users that the server's definitions name, because each start imports those again. */
export function warnOfDefinedUsers(
  removed: readonly string[],
  definitions: { readonly users?: unknown; readonly permissions?: unknown } = {},
): void {
  const entries = [definitions.users, definitions.permissions].filter(Array.isArray).flat()
  const defined = new Set(entries.map((entry) => entry?.name ?? entry?.user))
  for (const shown of inGroups(removed.filter((name) => defined.has(name))))
    warnAtStart(
      `the definitions that this server was started with name the removed users ${shown}; take them and their ` +
        'permissions out, or the next start imports them again or fails',
    )
}

function warnOfStored(role: string, names: readonly string[]): void {
  for (const shown of inGroups(names))
    warnAtStart(
      `the broker has imported or stored ${role} beside the configured users: ${shown}; ` +
        'to remove one, take it out of the definitions and send DELETE /api/users/NAME to the management API',
    )
}

/** Yields the quoted names, as many at a time as one warning shows. */
function* inGroups(names: readonly string[]): Generator<string> {
  const quoted = names.map((name) => JSON.stringify(name))
  for (let first = 0; first < quoted.length; first += NAMES_MAX)
    yield quoted.slice(first, first + NAMES_MAX).join(', ')
}
