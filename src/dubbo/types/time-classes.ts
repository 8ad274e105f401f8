// The classes of `java.time`, as the strings of ISO 8601 that their `parse` methods read.
import { fieldOf, type HessianNode, type HessianValue, objectNode } from '../hessian/value.ts'
import { isInt, type ValueClass, validDate } from './value-class.ts'

/** Dubbo sends `java.time` values as objects of its own classes. */
const handle = (name: string): string => `com.alibaba.com.caucho.hessian.io.java8.${name}Handle`

const DATE = /^(\d{4}|[+-]\d{4,9})-(0[1-9]|1[0-2])-(\d\d)$/
const TIME = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?$/
const INSTANT = /^(\d{4}|[+-]\d{4,10})(-[^.]+)(?:\.(\d{1,9}))?Z$/
const OFFSET = /^([+-])(\d\d):([0-5]\d)(?::([0-5]\d))?$/
/** A local part, an offset, and perhaps a zone in brackets. */
const WITH_OFFSET = /^([^Z[]{1,50}?)(Z|[+-]\d\d:\d\d(?::\d\d)?)(?:\[(.+)\])?$/
const DURATION =
  /^(-?)P(?=.)(?:(-?\d{1,19})D)?(?:T(?=.)(?:(-?\d{1,19})H)?(?:(-?\d{1,19})M)?(?:(-?\d{1,19})(?:\.(\d{1,9}))?S)?)?$/
const PERIOD = /^P(?=.)(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?$/
const OFFSET_SECONDS_MAX: number = 18 * 3600
const YEAR_MAX = 999_999_999
/** The calendar repeats after this time, so a `Date` can stand in for a year beyond its range. */
const CYCLE_YEARS = 400
const CYCLE_SECONDS: bigint = 146_097n * 86_400n
const NANOS = 1_000_000_000n
/** Time zones that were found valid. The look-up is slow. */
const knownZones = new Set<string>()
const KNOWN_ZONES_MAX = 1_000

const localDate = {
  wire: handle('LocalDate'),
  expected: 'a string such as 2024-02-29',
  read(object: HessianValue | undefined): string | undefined {
    const [year, month, day] = ['year', 'month', 'day'].map((name) => fieldOf(object, name))
    if (!isInt(year) || !isInt(month) || !isInt(day)) return undefined
    return `${signOfYear(year)}${padded(Math.abs(year), 4)}-${padded(month, 2)}-${padded(day, 2)}`
  },
  write(value: unknown): HessianNode | undefined {
    const parts = typeof value === 'string' ? DATE.exec(value) : null
    if (parts === null) return undefined
    const [year, month, day] = parts.slice(1).map(Number) as [number, number, number]
    const exists = new Date(Date.UTC(2000 + (year % CYCLE_YEARS), month - 1, day)).getUTCDate() === day
    return exists ? objectNode(localDate.wire, { year, month, day }) : undefined
  },
}

const localTime = {
  wire: handle('LocalTime'),
  expected: 'a string such as 08:05:00.120',
  read(object: HessianValue | undefined): string | undefined {
    const parts = ['hour', 'minute', 'second'].map((name) => fieldOf(object, name))
    const nano = fieldOf(object, 'nano')
    if (!parts.every(isInt) || !isInt(nano)) return undefined
    return parts.map((part) => padded(part, 2)).join(':') + fraction(nano)
  },
  write(value: unknown): HessianNode | undefined {
    const parts = typeof value === 'string' ? TIME.exec(value) : null
    if (parts === null) return undefined
    const [, hour, minute, second = '0', digits = ''] = parts
    const nano = Number(digits.padEnd(9, '0'))
    return objectNode(localTime.wire, {
      hour: Number(hour),
      minute: Number(minute),
      second: Number(second),
      nano,
    })
  },
}

const localDateTime = {
  wire: handle('LocalDateTime'),
  expected: 'a string such as 2024-02-29T08:05:00',
  read(object: HessianValue | undefined): string | undefined {
    const [date, time] = [localDate.read(fieldOf(object, 'date')), localTime.read(fieldOf(object, 'time'))]
    return date && time && `${date}T${time}`
  },
  write(value: unknown): HessianNode | undefined {
    const [, day, clock] = (typeof value === 'string' && /^([^T]*)T(.*)$/.exec(value)) || []
    const [date, time] = [localDate.write(day), localTime.write(clock)]
    return date && time && objectNode(handle('LocalDateTime'), { date, time })
  },
}

/** A string, because a `Date` would lose the nanoseconds. */
const instant: ValueClass = {
  wire: handle('Instant'),
  expected: 'a Date, or a string such as 2024-02-29T08:05:00.123456789Z',
  read(object) {
    const [seconds, nanos] = [fieldOf(object, 'seconds'), fieldOf(object, 'nanos')]
    if (typeof seconds !== 'bigint' || !isInt(nanos)) return undefined
    const date = new Date(Number(seconds % CYCLE_SECONDS) * 1000)
    const year = date.getUTCFullYear() + Number(seconds / CYCLE_SECONDS) * CYCLE_YEARS
    // As in `toISOString`, a year with a sign has at least six digits.
    const sign = signOfYear(year)
    const rest = date.toISOString().slice(4).replace('.000', fraction(nanos))
    return sign + padded(Math.abs(year), sign ? 6 : 4) + rest
  },
  write(value) {
    const [, yearText, rest, digits = ''] = partsOf(INSTANT, validDate(value)?.toISOString() ?? value)
    const year = Number(yearText)
    const near = 2000 + (year % CYCLE_YEARS)
    const date = validDate(new Date(`${near}${rest}Z`))
    if (date?.toISOString() !== `${near}${rest}.000Z` || Math.abs(year) > YEAR_MAX + 1) return undefined
    const seconds = BigInt(date.getTime() / 1000) + BigInt((year - near) / CYCLE_YEARS) * CYCLE_SECONDS
    return objectNode(handle('Instant'), { seconds, nanos: Number(digits.padEnd(9, '0')) })
  },
}

const zoneOffset = {
  wire: handle('ZoneOffset'),
  expected: 'a string such as +08:00 or Z',
  read(object: HessianValue | undefined): string | undefined {
    const total = fieldOf(object, 'seconds')
    if (!isInt(total)) return undefined
    if (total === 0) return 'Z'
    const parts = [3600, 60, 1].map((unit) => padded(Math.floor(Math.abs(total) / unit) % 60, 2))
    return (total < 0 ? '-' : '+') + parts.join(':').replace(/:00$/, '')
  },
  write(value: unknown): HessianNode | undefined {
    const [, sign, hours, minutes, rest = 0] = partsOf(OFFSET, value === 'Z' ? '+00:00' : value)
    const total = Number(hours) * 3600 + Number(minutes) * 60 + Number(rest)
    if (sign === undefined || total > OFFSET_SECONDS_MAX) return undefined
    return objectNode(zoneOffset.wire, { seconds: sign === '-' ? 0 - total : total })
  },
}

const zoneId: ValueClass = {
  wire: handle('ZoneId'),
  expected: 'a time zone such as Asia/Shanghai',
  read(object) {
    const id = fieldOf(object, 'zoneId')
    return typeof id === 'string' ? id : undefined
  },
  write: (value) => (isZone(value) ? objectNode(handle('ZoneId'), { zoneId: value }) : undefined),
}

/** A local value and an offset, in the fields that are named. */
function withOffset(
  name: string,
  local: typeof localTime,
  [localField, offsetField]: readonly [string, string],
): typeof localTime {
  return {
    wire: handle(name),
    expected: `${local.expected}+08:00`,
    read(object) {
      const [start, end] = [
        local.read(fieldOf(object, localField)),
        zoneOffset.read(fieldOf(object, offsetField)),
      ]
      return start && end && start + end
    },
    write(value) {
      const [, start, end, zone] = partsOf(WITH_OFFSET, value)
      const [first, second] = [local.write(start), zoneOffset.write(end)]
      if (first === undefined || second === undefined || zone !== undefined) return undefined
      return objectNode(handle(name), { [localField]: first, [offsetField]: second })
    },
  }
}

const offsetDateTime = withOffset('OffsetDateTime', localDateTime, ['dateTime', 'offset'])

const zonedDateTime: ValueClass = {
  wire: handle('ZonedDateTime'),
  expected: `${offsetDateTime.expected}[Asia/Shanghai]`,
  read(object) {
    const [start, zone] = [offsetDateTime.read(object), fieldOf(object, 'zoneId')]
    if (start === undefined || typeof zone !== 'string') return undefined
    return zone === zoneOffset.read(fieldOf(object, 'offset')) ? start : `${start}[${zone}]`
  },
  write(value) {
    const [, start, end, zone = end] = partsOf(WITH_OFFSET, value)
    const [dateTime, offset] = [localDateTime.write(start), zoneOffset.write(end)]
    if (dateTime === undefined || offset === undefined || !isZone(zone)) return undefined
    return objectNode(handle('ZonedDateTime'), { dateTime, offset, zoneId: zone })
  },
}

const duration: ValueClass = {
  wire: handle('Duration'),
  expected: 'a string such as PT1H30M0.5S',
  read(object) {
    const [seconds, nanos] = [fieldOf(object, 'seconds'), fieldOf(object, 'nanos')]
    if (typeof seconds !== 'bigint' || !isInt(nanos)) return undefined
    const total = seconds * NANOS + BigInt(nanos)
    const [sign, size] = total < 0n ? ['-', -total] : ['', total]
    const whole = size / NANOS
    const rest = `${whole % 60n}${fraction(Number(size % NANOS)).replace(/0+$/, '')}`
    const parts = [`${whole / 3600n}H`, `${(whole / 60n) % 60n}M`, `${rest}S`].filter(
      (part) => !/^0\w$/.test(part),
    )
    return `PT${parts.map((part) => sign + part).join('') || '0S'}`
  },
  write(value) {
    const [, sign, days = 0, hours = 0, minutes = 0, whole = '0', digits = ''] = partsOf(DURATION, value)
    if (sign === undefined) return undefined
    const wholeMinutes = (BigInt(days) * 24n + BigInt(hours)) * 60n + BigInt(minutes)
    const total = (sign ? -1n : 1n) * (wholeMinutes * 60n * NANOS + BigInt(whole + digits.padEnd(9, '0')))
    const nanos = ((total % NANOS) + NANOS) % NANOS
    const seconds = (total - nanos) / NANOS
    if (BigInt.asIntN(64, seconds) !== seconds) return undefined
    return objectNode(handle('Duration'), { seconds, nanos: Number(nanos) })
  },
}

const period: ValueClass = {
  wire: handle('Period'),
  expected: 'a string such as P1Y2M3D',
  read(object) {
    const counts = ['years', 'months', 'days'].map((name) => fieldOf(object, name))
    if (!counts.every(isInt)) return undefined
    return `P${counts.map((count, at) => (count === 0 ? '' : `${count}${'YMD'[at]}`)).join('') || '0D'}`
  },
  write(value) {
    const counts = partsOf(PERIOD, value)
      .slice(1)
      .map((count = '0') => Number(count))
    if (counts.length === 0 || counts.some((count) => (count | 0) !== count)) return undefined
    return objectNode(handle('Period'), { years: counts[0]!, months: counts[1]!, days: counts[2]! })
  },
}

const year: ValueClass = {
  wire: handle('Year'),
  expected: 'a whole number such as 2024',
  read: (object) => [fieldOf(object, 'year')].find(isInt),
  write: (value) =>
    isInt(value) && Number.isInteger(value) && Math.abs(value) <= YEAR_MAX
      ? objectNode(handle('Year'), { year: value })
      : undefined,
}

const yearMonth: ValueClass = {
  wire: handle('YearMonth'),
  expected: 'a string such as 2024-02',
  read: (object) => localDate.read(reshaped(object, '', ['year', 'month'], { day: 1 }))?.slice(0, -3),
  write(value) {
    const date = localDate.write(typeof value === 'string' && `${value}-01`)
    return date && reshaped(date, handle('YearMonth'), ['year', 'month'])
  },
}

const monthDay: ValueClass = {
  wire: handle('MonthDay'),
  expected: 'a string such as --02-29',
  read: (object) =>
    localDate.read(reshaped(object, '', ['month', 'day'], { year: 2000 }))?.replace('2000', '-'),
  write(value) {
    const date = localDate.write(
      typeof value === 'string' && value.startsWith('--') && `2000${value.slice(1)}`,
    )
    return date && reshaped(date, handle('MonthDay'), ['month', 'day'])
  },
}

/** By simple name. */
export const TIME_CLASSES: Readonly<Record<string, ValueClass>> = {
  Duration: duration,
  Instant: instant,
  LocalDate: localDate,
  LocalDateTime: localDateTime,
  LocalTime: localTime,
  MonthDay: monthDay,
  OffsetDateTime: offsetDateTime,
  OffsetTime: withOffset('OffsetTime', localTime, ['localTime', 'zoneOffset']),
  Period: period,
  Year: year,
  YearMonth: yearMonth,
  ZonedDateTime: zonedDateTime,
  ZoneId: zoneId,
  ZoneOffset: zoneOffset,
}

/** Hessian would turn a value with an unknown zone into null, without an error. */
function isZone(value: unknown): value is string {
  if (typeof value !== 'string') return false
  if (knownZones.has(value) || zoneOffset.write(value.replace(/^(?:GMT|UTC?)(?=[+-])/, ''))) return true
  try {
    new Intl.DateTimeFormat('en', { timeZone: value === 'UT' ? 'UTC' : value })
  } catch {
    return false
  }
  if (knownZones.size < KNOWN_ZONES_MAX) knownZones.add(value)
  return true
}

/** An object with some fields of another one. */
function reshaped(
  object: HessianNode,
  type: string,
  kept: readonly string[],
  added: Record<string, number> = {},
): HessianNode {
  return objectNode(type, {
    ...Object.fromEntries(kept.map((name) => [name, fieldOf(object, name) ?? null])),
    ...added,
  })
}

/** The match and its groups, or nothing. */
function partsOf(pattern: RegExp, value: unknown): readonly (string | undefined)[] {
  return (typeof value === 'string' && pattern.exec(value)) || []
}

function signOfYear(year: number): string {
  return year < 0 ? '-' : year > 9999 ? '+' : ''
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0')
}

/** Zero, three, six or nine digits, as Java prints them. */
function fraction(nanos: number): string {
  return nanos === 0 ? '' : `.${padded(nanos, 9).replace(/(?:000)+$/, '')}`
}
