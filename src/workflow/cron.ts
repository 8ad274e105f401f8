import { Cron } from 'croner'
import { invalidOption } from '../platform/base/index.ts'
import type { NextTick } from './core/index.ts'

const EXPRESSION = 'a cron expression of five fields, or six with the seconds first, such as "0 3 * * *"'

/**
 * - `sloppyRanges` accepts `0/5`, which is usual in Quartz and Spring.
 * - `no-wildcard` makes each time of `30 2,14 * * *` run once at a change of daylight saving time, as that of `30 2 * * *` does.
 */
const SYNTAX = { mode: '5-or-6-parts', sloppyRanges: true, fixedTimeRule: 'no-wildcard' } as const

/** `Intl` accepts some abbreviations, each for one zone: `BST` for Bangladesh, and `CST` for Chicago. Those left out have one meaning. */
const ABBREVIATION = /^(?!GMT|UCT|[CEMW]ET)[A-Z]{2}T$/i

/** Parses a cron expression. Throws `OPTION_INVALID`, also for one that never matches, such as that of 30 February. */
export function parseCron(where: string, expression: string, timeZone: string, nowMs: number): NextTick {
  try {
    new Intl.DateTimeFormat('en', { timeZone })
  } catch {
    throw invalidOption(where, 'timeZone', timeZone, 'an IANA time zone, such as Asia/Shanghai')
  }

  if (ABBREVIATION.test(timeZone)) throw ambiguousZone(where, timeZone)

  // Croner would take a text with a colon for the date of a single run.
  if (typeof expression !== 'string' || expression.includes(':'))
    throw invalidOption(where, 'cron', expression, EXPRESSION)

  try {
    // Without a function, Croner sets no timer.
    const cron = new Cron(expression.trim(), { ...SYNTAX, timezone: timeZone })
    const next: NextTick = (afterMs) => nextAfter(cron, afterMs)
    if (Number.isFinite(next(nowMs))) return next
    throw new Error('it matches no date')
  } catch (error) {
    throw invalidOption(where, 'cron', expression, `${EXPRESSION} (${(error as Error).message})`)
  }
}

/** The text by which a tick names the times of its schedule. Spare white space and the case of letters do not change it. */
export function timetableOf(expression: string, timeZone: string): string {
  return `${expression.trim().split(/\s+/).join(' ')} ${timeZone}`.toLowerCase()
}

/** The times of a stored timetable. Throws `OPTION_INVALID`. */
export function parseTimetable(where: string, timetable: string, nowMs: number): NextTick {
  const zoneAt = timetable.lastIndexOf(' ')
  return parseCron(where, timetable.slice(0, zoneAt), timetable.slice(zoneAt + 1), nowMs)
}

function ambiguousZone(where: string, timeZone: string): Error {
  const meant = new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  const allowed = `a zone that is named by its city, such as Europe/London or Asia/Shanghai; this abbreviation has several meanings, and would be ${meant}`
  return invalidOption(where, 'timeZone', timeZone, allowed)
}

/** Discards a computed tick that does not advance, which would otherwise start again and again. */
function nextAfter(cron: Cron, afterMs: number): number {
  for (let fromMs = afterMs; ; fromMs += 1_000) {
    const tickMs = cron.nextRun(new Date(fromMs))?.getTime() ?? Number.POSITIVE_INFINITY
    if (tickMs > afterMs) return tickMs
  }
}
