import { fieldOf, isNode, node, objectNode } from '../hessian/value.ts'
import { TIME_CLASSES } from './time-classes.ts'
import { isInt, type ValueClass, validDate } from './value-class.ts'

/** The package of the classes that Hessian sends in the place of JDK classes. */
const HESSIAN = 'com.alibaba.com.caucho.hessian.io'
export const ENUM_SET: string = `${HESSIAN}.EnumSetHandler`

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/
const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i
/** As `Locale.toString()` writes it. Java validates no part, but puts the language in lower case, which rules out `zh-CN`. */
const LOCALE = /^(?:[a-z][^A-Z_]*)?(?:_.*)?$/
const JDK_ENUMS = [
  'java.math.RoundingMode',
  'java.time.DayOfWeek',
  'java.time.Month',
  'java.time.temporal.ChronoUnit',
  'java.util.concurrent.TimeUnit',
]

function textClass(name: string, pattern: RegExp, expected: string, field = 'value'): ValueClass {
  return {
    wire: name,
    expected,
    read: (object) => {
      const text = fieldOf(object, field)
      return typeof text === 'string' ? text : undefined
    },
    write: (value) => {
      const isExact = typeof value === 'string' || typeof value === 'bigint' || Number.isSafeInteger(value)
      return isExact && pattern.test(String(value)) ? objectNode(name, { [field]: String(value) }) : undefined
    },
  }
}

function dateClass(name: string, field = 'value'): ValueClass {
  return {
    wire: name,
    expected: 'a Date',
    read: (object) => validDate(fieldOf(object, field)),
    write: (value) => validDate(value) && objectNode(name, { [field]: value as Date }),
  }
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

/** Bit n of the bigint is bit n of the set. */
const bitSet: ValueClass = {
  wire: `${HESSIAN}.BitSetHandle`,
  expected: 'a bigint that is not negative',
  read(object) {
    const words = fieldOf(object, 'words')
    if (!isNode(words) || !words.items.every((word) => typeof word === 'bigint')) return undefined
    const digits = words.items.map((word) => BigInt.asUintN(64, word).toString(16).padStart(16, '0'))
    return BigInt(`0x0${digits.reverse().join('')}`)
  },
  write(value) {
    if (typeof value !== 'bigint' || value < 0n) return undefined
    const hex = value.toString(16)
    const digits = hex.padStart(Math.ceil(hex.length / 16) * 16, '0').match(/.{16}/g)!
    const words = digits.reverse().map((word) => BigInt.asIntN(64, BigInt(`0x${word}`)))
    return objectNode(`${HESSIAN}.BitSetHandle`, { words: node('list', '[long', words) })
  },
}

/** The exact value of a bigint, a safe integer or a string of digits. */
export function integerOf(value: unknown): bigint | undefined {
  if (typeof value === 'bigint') return value
  const isExact = typeof value === 'string' ? /^-?\d+$/.test(value) : Number.isSafeInteger(value)
  return isExact ? BigInt(value as string | number) : undefined
}

/** By declared name. */
export const VALUE_CLASSES: ReadonlyMap<string, ValueClass> = new Map<string, ValueClass>([
  ['java.math.BigDecimal', textClass('java.math.BigDecimal', DECIMAL, 'a string such as 1980.10')],
  ['java.math.BigInteger', bigInteger],
  ['java.util.UUID', textClass('java.util.UUID', UUID, 'a UUID as a string')],
  ['java.util.BitSet', bitSet],
  ['java.util.Calendar', dateClass(`${HESSIAN}.CalendarHandle`, 'date')],
  ['java.util.Currency', textClass('java.util.Currency', /^[A-Z]{3}$/, 'a code such as CNY', 'currencyCode')],
  ['java.util.Locale', textClass(`${HESSIAN}.LocaleHandle`, LOCALE, 'a string such as zh_CN')],
  ...['Date', 'Time', 'Timestamp'].map(
    (name) => [`java.sql.${name}`, dateClass(`java.sql.${name}`)] as const,
  ),
  ...JDK_ENUMS.map((name) => [name, textClass(name, /^[A-Z_]+$/, 'the name of a constant', 'name')] as const),
  ...Object.entries(TIME_CLASSES).map(([name, mapping]) => [`java.time.${name}`, mapping] as const),
])

export const VALUE_CLASSES_ON_WIRE: ReadonlyMap<string, ValueClass> = new Map(
  [...VALUE_CLASSES].map(([name, mapping]) => [mapping.wire ?? name, mapping]),
)

/** Classes of the JDK and of Hessian itself. Their fields are private details, so only Java can supply them. */
export function isPlatformClass(name: string): boolean {
  return /^(?:javax?|jdk|sun|com\.alibaba\.com\.caucho)\./.test(name)
}
