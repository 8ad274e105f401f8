import { invalidOption } from '../../platform/base/index.ts'
import { statementOf } from '../compile/template.ts'
import type { Session } from '../engines/session.ts'
import type { Cluster, SessionOrigin, SessionSetup } from './cluster.ts'
import { isOutage } from './server-health.ts'

/** The offsets of the server's default zone in January and July of this year, in minutes. */
const OFFSETS = `select ${[15, 196]
  .map((day) => `makedate(year(utc_timestamp()), ${day}) + interval 12 hour`)
  .map((at) => `timestampdiff(minute, ${at}, convert_tz(${at}, '+00:00', @@global.time_zone))`)}`

/**
 * Refuses a MySQL server outside UTC to a dialect that lacks `utcOffset`, because only the application knows in which zone its
 * stored times are. A source that has passed is never checked again, so a reconnect cannot stop a working process. The first
 * source decides for all, and another one is checked only until the first has passed.
 */
export class UtcCheck implements SessionSetup {
  readonly #where: string
  readonly #passed = new Set<number>()

  /** `where` is the function that takes the option. */
  constructor(where: string) {
    this.#where = where
  }

  /** Checks the first source at the start, unless it is down. */
  async open({ sources }: Cluster): Promise<void> {
    const first = sources[0]!
    if (first.health.isOverdue) return
    await first.health.unlessOverdue(first.check((session) => this.#check(session, 0))).catch((error) => {
      if (!isOutage(error)) throw error
    })
  }

  prepare(session: Session, source: number, origin: SessionOrigin): Promise<void> | undefined {
    if (origin === 'control' || this.#passed.has(0) || this.#passed.has(source)) return undefined
    // A replica in UTC says nothing about the zone in which its primary writes.
    return origin === 'replica' ? checkUtc(this.#where, session) : this.#check(session, source)
  }

  async #check(session: Session, source: number): Promise<void> {
    await checkUtc(this.#where, session)
    this.#passed.add(source)
  }
}

/** Fails with `OPTION_INVALID` if a MySQL server is outside UTC in January or July. */
export async function checkUtc(where: string, session: Session): Promise<void> {
  const { rows } = await session.query(statementOf(OFFSETS))
  const [january, july] = rows[0]!.map((minutes) => offsetText(Number(minutes)))
  if (january === '+00:00' && july === '+00:00') return

  const isFixed = january === july
  const zone = isFixed ? january : `${january} in January and ${july} in July`
  const local = january === '+00:00' ? july : january
  const agreement = isFixed
    ? "agrees with the server's other clients"
    : "agrees with the server's other clients for part of the year only, because an offset cannot follow daylight saving time"
  throw invalidOption(
    where,
    'utcOffset',
    undefined,
    `one of two values, because the time zone of ${session.label} is ${zone}. With utcOffset: '${local}', fenbu reads and writes datetime columns at that offset, which ${agreement}, and shifts the times that it has stored in UTC. With utcOffset: '+00:00', it reads and writes them in UTC, which keeps those times, and differs from the local times of other clients`,
  )
}

function offsetText(minutes: number): string {
  const parts = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60]
  return (minutes < 0 ? '-' : '+') + parts.map((part) => String(part).padStart(2, '0')).join(':')
}
