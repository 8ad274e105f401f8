// Compares a value of an insert with one that the engine has returned, and may have rounded. In doubt, the two match.
import type { ColumnInfo } from './catalog.ts'
import { canonicalKey, storedKey } from './keys.ts'
import { DAY_MS } from './time.ts'

/** False only if the column surely does not store `given` as `stored`. */
type Matcher = (given: unknown, stored: unknown) => boolean

const DECIMAL_TYPE = /^(?:numeric|decimal) ?(?:\(\d+(?:, ?\d+)?\))?(?: unsigned)?$/i
const DECIMAL = /^-?\d+(?:\.(\d+))?$/
const TIME_OF_DAY_TYPE = /^time(?:\(\d\))?(?: without time zone)?$/i
const TIME_OF_DAY = /^(\d\d:[0-5]\d)(:[0-5]\d(?:\.0+)?)?$/
const TRUTH: Readonly<Record<string, string>> = { true: '1', t: '1', 1: '1', false: '0', f: '0', 0: '0' }

/** Undefined for a type whose values cannot be compared. */
export function matcherOf(column: ColumnInfo): Matcher | undefined {
  const { kind, type } = column
  if (/^(?:bool|boolean|tinyint\(1\))$/i.test(type)) return byText((value) => TRUTH[String(value)])
  if (kind === 'integer' || kind === 'text' || kind === 'uuid')
    return (given, stored) => {
      const key = canonicalKey(given, column)
      return key === undefined || key === canonicalKey(stored, column)
    }

  if (TIME_OF_DAY_TYPE.test(type)) return byText(timeOfDay)
  if (kind === 'time' || kind === 'instant') return (given, stored) => matchesTime(given, stored, column)
  return DECIMAL_TYPE.test(type) ? matchesDecimal : undefined
}

function byText(textOf: (value: unknown) => string | undefined): Matcher {
  return (given, stored) => {
    const texts = [textOf(given), textOf(stored)]
    return texts.includes(undefined) || texts[0] === texts[1]
  }
}

function timeOfDay(value: unknown): string | undefined {
  const [, minutes, seconds = ':00'] = TIME_OF_DAY.exec(String(value)) ?? []
  return minutes && minutes + seconds.slice(0, 3)
}

function matchesTime(given: unknown, stored: unknown, column: ColumnInfo): boolean {
  const storedMs = Number(storedKey(stored, column))
  const lostMs = Number(canonicalKey(given, column)) - storedMs
  if (Number.isNaN(lostMs)) return true

  // MySQL rounds to a second before it drops the time of a date.
  if (/^date$/i.test(column.type)) return -1_000 < lostMs && lostMs < DAY_MS

  // An engine can have rounded or cut only the digits that are zero now.
  const unitMs = [1_000, 100, 10].find((unit) => storedMs % unit === 0) ?? 1
  return Math.abs(lostMs) < Math.min(unitMs, 10 ** (3 - (column.precision ?? 0)))
}

function matchesDecimal(given: unknown, stored: unknown): boolean {
  const digits = DECIMAL.exec(String(stored))
  if (!digits || !DECIMAL.test(String(given))) return true

  // Outside strict mode, MySQL stores the nearest limit of the type for a value beyond it.
  const value = Number(given)
  const result = Number(stored)
  const isLimit = /^-?0?[9.]+$/.test(String(stored)) && Math.abs(value) > Math.abs(result)
  if (isLimit || (result === 0 && value < 0)) return true

  // Half of the last digit, and a margin for the arithmetic of doubles.
  const tolerance = 0.51 * 10 ** -(digits[1]?.length ?? 0) + 1e-14 * Math.abs(result)
  return !(Math.abs(value - result) > tolerance)
}
