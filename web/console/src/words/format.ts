import { language, t } from './language.ts'

/** Both languages group digits alike. */
const NUMBER = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })

const TIME_UNITS = [
  ['day', 86_400],
  ['hour', 3_600],
  ['minute', 60],
  ['second', 1],
] as const

export function number(value: number): string {
  // Rounding first avoids "-0".
  return NUMBER.format(Math.round(value * 10) / 10 || 0)
}

export function bytes(value: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, value)) / 10))
  return `${number(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

/** The largest unit and the next, such as "3 min 20 s". */
export function duration(ms: number): string {
  let rest = Math.max(0, Math.round(ms / 1_000))
  const parts = TIME_UNITS.map(([unit, seconds]) => {
    const count = Math.floor(rest / seconds)
    rest %= seconds
    return count === 0 ? '' : `${number(count)} ${t.units[unit]}`
  })
  const first = parts.findIndex(Boolean)
  return first < 0 ? `0 ${t.units.second}` : `${parts[first]} ${parts[first + 1] ?? ''}`.trim()
}

export function clock(atMs: number): string {
  return new Date(atMs).toLocaleTimeString(language, { hourCycle: 'h23' })
}

export function dateTime(atMs: number): string {
  return new Date(atMs).toLocaleString(language, {
    hourCycle: 'h23',
    dateStyle: 'medium',
    timeStyle: 'medium',
  })
}
