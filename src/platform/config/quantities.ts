const MS_OF_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000 }

/** Parses a duration in [min, max] ms: `2000`, `2s` or `1.5 min`. Throws a `RangeError`. */
export function parseDuration(text: string, min: number, max: number): number {
  const expected = `Expected ${min} to ${max} ms, as an integer or with a unit: ms, s, min or h.`
  return quantity(text, min, max, expected, (unit) => MS_OF_UNIT[unit])
}

/** Parses a size of at least `min` bytes: `1024`, `1 GiB`, `512Mi` or `2GB`. Throws a `RangeError`. */
export function parseSize(text: string, min: number): number {
  const expected = `Expected at least ${min} bytes, as an integer or with a unit: KiB, MiB, GiB, TiB, kB, MB, GB or TB.`
  return quantity(text, min, Number.MAX_SAFE_INTEGER, expected, bytesOfUnit)
}

function bytesOfUnit(unit: string): number | undefined {
  if (unit === 'B') return 1
  const power = 'kmgt'.indexOf(unit[0]!.toLowerCase()) + 1
  const rest = unit.slice(1)
  if (power === 0) return undefined
  if (/^ib?$/i.test(rest)) return 1024 ** power
  if (rest === 'B') return 1000 ** power
  if (rest !== '' && rest !== 'b') return undefined
  // Java and Redis read these as powers of 1024, Kubernetes and RabbitMQ as powers of 1000.
  const prefix = unit[0]!.toUpperCase()
  throw new RangeError(
    `The unit ${unit} is ambiguous; write ${prefix}iB for a power of 1024, or ${prefix}B for a power of 1000.`,
  )
}

function quantity(
  text: string,
  min: number,
  max: number,
  expected: string,
  factorOf: (unit: string) => number | undefined,
): number {
  if (/^\d+,\d/.test(text))
    throw new RangeError('A comma is ambiguous; write a decimal point, and no thousands separator.')
  const [, digits, unit] = /^(\d+(?:\.\d+)?)\s*([a-z]+)$/i.exec(text) ?? /^(\d+)$/.exec(text) ?? []
  const value = Math.round(Number(digits) * Number(unit === undefined ? 1 : factorOf(unit)))
  if (!(value >= min && value <= max)) throw new RangeError(expected)
  return value
}
