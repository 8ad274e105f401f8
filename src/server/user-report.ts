import { log, warnAtStart } from '../platform/telemetry/index.ts'
import type { UserOverview } from './broker/internal.ts'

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

  if (hasDefaultGuest && stored.length > 0)
    warnAtStart(
      'guest is still an administrator with its default password, beside the imported or stored users, and can log in from localhost; ' +
        'delete it with DELETE /api/users/guest of the management API, or start the server with --users',
    )
  if (configured === 0) return

  const administrators = new Set(storedAdministrators)
  warnOfStored('administrators', storedAdministrators)
  warnOfStored(
    'users',
    stored.filter((name) => !administrators.has(name)),
  )
}

function warnOfStored(role: string, names: readonly string[]): void {
  for (let first = 0; first < names.length; first += NAMES_MAX) {
    const shown = names.slice(first, first + NAMES_MAX).map((name) => JSON.stringify(name))
    warnAtStart(
      `the broker has imported or stored ${role} beside the configured users: ${shown.join(', ')}; ` +
        'to remove one, take it out of the definitions and send DELETE /api/users/NAME to the management API',
    )
  }
}
