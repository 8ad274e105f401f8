// Spaces the beginnings of a workflow's runs evenly, for the option `perSecond`. Times are in ms, with fractions.

/** The interval is longer by this share of a second, so that a run that begins a little after its permit does not exceed the limit. */
const MARGIN_MS = 50
/**
 * Time by which a worker that keeps taking permits may be late without losing one. It must cover a poll and a claim on a distant
 * database. Only `MARGIN_MS` applies after a pause of a second, and to the time before the first waiting run.
 */
const SLACK_MS = 500
const SECOND_MS = 1_000

/** The time at which a worker has taken permits, and their number. */
export type Grant = readonly [atMs: number, count: number]

export interface Pace {
  /** The time for which the last permit was given. */
  readonly lastMs: number
  /** The permits of the last second, oldest first. */
  readonly recent: readonly Grant[]
}

export interface Permits extends Pace {
  readonly count: number
  /** The earliest time of a further one. */
  readonly nextMs: number
}

/** Takes up to `wanted` permits. Those that no worker has taken in time are lost, so no burst follows an outage. */
export function permitsAt(
  nowMs: number,
  stored: Pace | undefined,
  perSecond: number,
  wanted: number,
  waitingSinceMs: number,
): Permits {
  // A permit that lies far in the future shows that the clock has stepped back.
  const pace = stored && stored.lastMs <= nowMs + SECOND_MS ? stored : undefined
  const intervalMs = (SECOND_MS + MARGIN_MS) / perSecond
  const dueMs = pace ? pace.lastMs + intervalMs : nowMs
  const lateFromMs = dueMs > nowMs - SECOND_MS ? Math.max(nowMs - SLACK_MS, waitingSinceMs) : nowMs
  const firstMs = Math.max(dueMs, Math.min(lateFromMs, nowMs - MARGIN_MS))
  const due = Math.max(0, Math.floor((nowMs - firstMs) / intervalMs) + 1)

  // Late permits and the punctual ones after them could exceed the limit together.
  const before = pace?.recent.filter(([atMs]) => atMs > nowMs - SECOND_MS) ?? []
  const room = Math.max(
    0,
    before.reduce((left, [, count]) => left - count, Math.ceil(perSecond)),
  )
  const count = Math.min(wanted, due, room)

  const recent = count > 0 ? withGrant(before, nowMs, count) : before
  const lastMs = firstMs + (count - 1) * intervalMs
  const roomAtMs = count === room ? (recent[0]?.[0] ?? nowMs) + SECOND_MS : nowMs
  return { count, lastMs, recent, nextMs: Math.max(lastMs + intervalMs, roomAtMs) }
}

/** Joins the grants of each `MARGIN_MS` under the time of the latest, so that the list stays short at any rate. */
function withGrant(recent: readonly Grant[], nowMs: number, count: number): readonly Grant[] {
  const last = recent.at(-1)
  const isJoined = last && Math.floor(last[0] / MARGIN_MS) === Math.floor(nowMs / MARGIN_MS)
  return isJoined ? recent.with(-1, [Math.max(last[0], nowMs), last[1] + count]) : [...recent, [nowMs, count]]
}
