export const DAY_MS = 86_400_000

const TIME =
  /^(\d{4,6})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d+))?)?)? ?(?:Z|([+-])(\d\d)(?::?(\d\d))?(?::(\d\d))?)?( BC)?$/

/** Microseconds since 1970 of a date or timestamp as the engines print it. A text without an offset is UTC. */
export function parseMicros(text: string): bigint | undefined {
  const time = parseTime(text)
  return time && BigInt(time.seconds) * 1_000_000n + BigInt(time.micros)
}

/** The same in milliseconds, rounded down. `utcOffsetMs` applies to a text that has no offset of its own. */
export function parseMs(text: string, utcOffsetMs = 0): number | undefined {
  const time = parseTime(text, utcOffsetMs)
  return time && time.seconds * 1_000 + Math.floor(time.micros / 1_000)
}

function parseTime(text: string, utcOffsetMs = 0): { seconds: number; micros: number } | undefined {
  const match = TIME.exec(text)
  if (!match) return undefined
  const part = (index: number): number => Number(match[index] ?? 0)

  // The year before 1 AD is 1 BC.
  const year = match[12] ? 1 - part(1) : part(1)
  const month = part(2)
  const day = part(3)
  const hour = part(4)
  const minute = part(5)
  const second = part(6)
  if (month < 1 || month > 12 || day < 1 || hour > 23 || minute > 59 || second > 59) return undefined

  const days = daysOf(year, month) + day - 1
  if (days >= daysOf(year, month + 1)) return undefined

  const ownSeconds = (match[8] === '-' ? -1 : 1) * (part(9) * 3_600 + part(10) * 60 + part(11))
  const offsetSeconds = match[8] || text.includes('Z') ? ownSeconds : utcOffsetMs / 1_000
  return {
    seconds: days * 86_400 + hour * 3_600 + minute * 60 + second - offsetSeconds,
    micros: Number((match[7] ?? '').padEnd(6, '0').slice(0, 6)),
  }
}

/** Days from 1970-01-01 to the first day of a month (1 to 13) in the proleptic Gregorian calendar. */
export function daysOf(year: number, month: number): number {
  // Years start in March here, which puts the leap day last.
  const years = month <= 2 ? year - 1 : year
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400)
  return years * 365 + leapDays + Math.floor((153 * ((month + 9) % 12) + 2) / 5) - 719_468
}
