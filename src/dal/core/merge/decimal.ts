/** An exact decimal number: `units / 10 ** scale`. */
export interface Decimal {
  readonly units: bigint
  readonly scale: number
}

/** Undefined for NaN and the infinities. */
export function parseDecimal(text: string): Decimal | undefined {
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text) ?? []
  if (whole === undefined) return undefined
  const decimal = { units: BigInt(whole + fraction), scale: fraction.length - Number(exponent) }
  return decimal.scale < 0 ? { units: unitsAt(decimal, 0), scale: 0 } : decimal
}

export function formatDecimal({ units, scale }: Decimal): string {
  const digits = String(magnitude(units)).padStart(scale + 1, '0')
  const point = digits.length - scale
  return `${units < 0n ? '-' : ''}${digits.slice(0, point)}${scale > 0 ? '.' : ''}${digits.slice(point)}`
}

export function addDecimals(a: Decimal, b: Decimal): Decimal {
  const scale = Math.max(a.scale, b.scale)
  return { units: unitsAt(a, scale) + unitsAt(b, scale), scale }
}

export function compareDecimals(a: Decimal, b: Decimal): number {
  const scale = Math.max(a.scale, b.scale)
  return Math.sign(Number(unitsAt(a, scale) - unitsAt(b, scale)))
}

/** PostgreSQL's `avg`: its numeric division picks a scale that gives at least 16 significant digits. */
export function postgresAverage(sum: Decimal, count: bigint): Decimal {
  // PostgreSQL stores digits in groups of four, and estimates the size of the quotient from the leading groups.
  const dividend = leadingGroup(sum)
  const divisor = leadingGroup({ units: count, scale: 0 })
  const weight = dividend.weight - divisor.weight - (dividend.digits <= divisor.digits ? 1 : 0)

  const scale = Math.min(Math.max(16 - 4 * weight, sum.scale), 1_000)
  return divide(sum, count, scale, true)
}

/** MySQL's `avg`: it divides to a multiple of nine digits, truncating, and then rounds to the scale of the result. */
export function mysqlAverage(sum: Decimal, count: bigint, scale: number): Decimal {
  return divide(sum, count, scale, scale % 9 !== 0)
}

/** Rounds half away from zero, or truncates. `scale` is at least that of the dividend. */
function divide(dividend: Decimal, divisor: bigint, scale: number, rounds: boolean): Decimal {
  const units = (2n * magnitude(unitsAt(dividend, scale)) + (rounds ? divisor : 0n)) / (2n * divisor)
  return { units: dividend.units < 0n ? -units : units, scale }
}

/** The first group of four digits that is not zero, and its power of 10,000. */
function leadingGroup(decimal: Decimal): { digits: number; weight: number } {
  if (decimal.units === 0n) return { digits: 0, weight: 0 }
  const fractionGroups = Math.ceil(decimal.scale / 4)
  const text = String(magnitude(unitsAt(decimal, 4 * fractionGroups)))
  const groups = Math.ceil(text.length / 4)
  return {
    digits: Number(text.slice(0, text.length - 4 * (groups - 1))),
    weight: groups - 1 - fractionGroups,
  }
}

function unitsAt({ units, scale }: Decimal, wanted: number): bigint {
  return wanted === scale ? units : units * 10n ** BigInt(wanted - scale)
}

function magnitude(units: bigint): bigint {
  return units < 0n ? -units : units
}
