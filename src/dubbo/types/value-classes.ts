import { fieldOf, type HessianNode, type HessianValue, isNode, node, objectNode } from '../hessian/value.ts'

/** A JDK class that maps to a scalar. Both directions return undefined for a value of the wrong form. */
export interface ValueClass {
  /** The class name on the wire, where it differs from the declared one. */
  readonly wire?: string
  /** For error messages. */
  readonly expected: string
  read(object: HessianNode): unknown
  write(value: unknown): HessianValue | undefined
}

/** Dubbo sends `java.time` values as objects of its own classes. */
const handle = (name: string): string => `com.alibaba.com.caucho.hessian.io.java8.${name}Handle`

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/
const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i
const DATE = /^(\d{4}|[+-]\d{4,9})-(0[1-9]|1[0-2])-(\d\d)$/
const TIME = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?$/

function textClass(name: string, pattern: RegExp, expected: string): ValueClass {
  return {
    expected,
    read: (object) => {
      const text = fieldOf(object, 'value')
      return typeof text === 'string' ? text : undefined
    },
    write: (value) => {
      const isExact = typeof value === 'string' || typeof value === 'bigint' || Number.isSafeInteger(value)
      return isExact && pattern.test(String(value)) ? objectNode(name, { value: String(value) }) : undefined
    },
  }
}

function dateClass(name: string): ValueClass {
  return {
    expected: 'a Date',
    read: (object) => validDate(fieldOf(object, 'value')),
    write: (value) => validDate(value) && objectNode(name, { value: value as Date }),
  }
}

export function validDate(value: unknown): Date | undefined {
  return value instanceof Date && !Number.isNaN(value.getTime()) ? value : undefined
}

const bigInteger: ValueClass = {
  expected: 'a bigint',
  read(object) {
    const [signum, magnitude] = [fieldOf(object, 'signum'), fieldOf(object, 'mag')]
    if (typeof signum !== 'number' || !isNode(magnitude) || !magnitude.items.every(isInt)) return undefined
    const digits = magnitude.items.map((word) => (word >>> 0).toString(16).padStart(8, '0'))
    return BigInt(Math.sign(signum)) * BigInt(`0x0${digits.join('')}`)
  },
  write(given) {
    const value = integerOf(given)
    if (value === undefined) return undefined
    const hex = value === 0n ? '' : (value < 0n ? -value : value).toString(16)
    const words = hex.padStart(Math.ceil(hex.length / 8) * 8, '0').match(/.{8}/g) ?? []
    return objectNode('java.math.BigInteger', {
      signum: Math.sign(Number(value)),
      mag: node(
        'list',
        '[int',
        words.map((word) => Number.parseInt(word, 16) | 0),
      ),
    })
  },
}

/** The exact value of a bigint, a safe integer or a string of digits. */
export function integerOf(value: unknown): bigint | undefined {
  if (typeof value === 'bigint') return value
  const isExact = typeof value === 'string' ? /^-?\d+$/.test(value) : Number.isSafeInteger(value)
  return isExact ? BigInt(value as string | number) : undefined
}

const localDate = {
  wire: handle('LocalDate'),
  expected: 'a string such as 2024-02-29',
  read(object: HessianValue | undefined): string | undefined {
    const [year, month, day] = ['year', 'month', 'day'].map((name) => fieldOf(object, name))
    if (!isInt(year) || !isInt(month) || !isInt(day)) return undefined
    const sign = year < 0 ? '-' : year > 9999 ? '+' : ''
    return `${sign}${padded(Math.abs(year), 4)}-${padded(month, 2)}-${padded(day, 2)}`
  },
  write(value: unknown): HessianNode | undefined {
    const parts = typeof value === 'string' ? DATE.exec(value) : null
    if (parts === null) return undefined
    const [year, month, day] = parts.slice(1).map(Number) as [number, number, number]
    // Leap years repeat every 400 years.
    const exists = new Date(Date.UTC(2000 + (year % 400), month - 1, day)).getUTCDate() === day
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

const localDateTime: ValueClass = {
  wire: handle('LocalDateTime'),
  expected: 'a string such as 2024-02-29T08:05:00',
  read(object) {
    const [date, time] = [localDate.read(fieldOf(object, 'date')), localTime.read(fieldOf(object, 'time'))]
    return date && time && `${date}T${time}`
  },
  write(value) {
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
    return validDate(new Date(Number(seconds) * 1000))
      ?.toISOString()
      .replace('.000', fraction(nanos))
  },
  write(value) {
    const text = validDate(value)?.toISOString() ?? value
    const [, whole, digits = ''] = (typeof text === 'string' && /^([^.]+)(?:\.(\d{1,9}))?Z$/.exec(text)) || []
    const date = validDate(new Date(`${whole}Z`))
    if (date?.toISOString() !== `${whole}.000Z`) return undefined
    const nanos = Number(digits.padEnd(9, '0'))
    return objectNode(handle('Instant'), { seconds: BigInt(date.getTime() / 1000), nanos })
  },
}

/** By declared name. */
export const VALUE_CLASSES: ReadonlyMap<string, ValueClass> = new Map<string, ValueClass>([
  ['java.math.BigDecimal', textClass('java.math.BigDecimal', DECIMAL, 'a string such as 1980.10')],
  ['java.math.BigInteger', bigInteger],
  ['java.util.UUID', textClass('java.util.UUID', UUID, 'a UUID as a string')],
  ['java.sql.Timestamp', dateClass('java.sql.Timestamp')],
  ['java.time.Instant', instant],
  ['java.time.LocalDate', localDate],
  ['java.time.LocalTime', localTime],
  ['java.time.LocalDateTime', localDateTime],
])

export const VALUE_CLASSES_ON_WIRE: ReadonlyMap<string, ValueClass> = new Map(
  [...VALUE_CLASSES].map(([name, mapping]) => [mapping.wire ?? name, mapping]),
)

/** Classes of the JDK and of Hessian itself. Their fields are private details, so they do not map to plain objects. */
export function isPlatformClass(name: string): boolean {
  return /^(?:javax?|jdk|sun|com\.alibaba\.com\.caucho)\./.test(name)
}

function isInt(value: unknown): value is number {
  return typeof value === 'number'
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0')
}

/** Zero, three, six or nine digits, as Java prints them. */
function fraction(nanos: number): string {
  return nanos === 0 ? '' : `.${padded(nanos, 9).replace(/(?:000)+$/, '')}`
}
