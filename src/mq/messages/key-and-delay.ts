import { invalidOption, wholeNumberOption } from '../../platform/base/index.ts'

/** Options that determine when, and after which other messages, a message is handled. */
export interface KeyAndDelayOptions {
  /**
   * Ordering key, of up to 1,000 characters: messages with the same key are handled in order, one at a time. Required on
   * an `ordered` queue or topic, and refused on others.
   */
  readonly key?: string
  /** Delay before the message is delivered, in ms, up to 366 days. It is rounded up to whole seconds. Default none. */
  readonly delayMs?: number
  /** Earliest time of delivery by the sender's clock, instead of `delayMs`. A time in the past means no delay. */
  readonly at?: Date
}

export interface KeyAndDelay {
  readonly key: string | undefined
  /** 0 for none. */
  readonly delayMs: number
}

export const KEY_AND_DELAY_OPTIONS: readonly string[] = ['key', 'delayMs', 'at']

const DELAY_MS_MAX = 366 * 24 * 3_600_000
const KEY_CHARS_MAX = 1_000

/** Validates the options against the kind of destination. `nowMs` is the wall-clock time. Throws `OPTION_INVALID`. */
export function resolveKeyAndDelay(
  where: string,
  options: KeyAndDelayOptions,
  isOrdered: boolean,
  nowMs: number,
): KeyAndDelay {
  const { key, delayMs, at } = options
  if (!isOrdered) {
    if (key !== undefined) throw invalidOption(where, 'key', key, 'none, unless it has { ordered: true }')
    return { key, delayMs: delayOf(where, options, nowMs) }
  }
  if (typeof key !== 'string' || key === '' || key.length > KEY_CHARS_MAX)
    throw invalidOption(where, 'key', key, `text of 1 to ${KEY_CHARS_MAX} characters, because it is ordered`)
  if (delayMs !== undefined || at !== undefined)
    throw invalidOption(
      where,
      at === undefined ? 'delayMs' : 'at',
      at ?? delayMs,
      'none, because it is ordered and later messages of the key would overtake a delayed one',
    )
  return { key, delayMs: 0 }
}

function delayOf(where: string, { delayMs, at }: KeyAndDelayOptions, nowMs: number): number {
  if (at === undefined) return wholeNumberOption(where, 'delayMs', delayMs, 0, 0, DELAY_MS_MAX)
  if (delayMs !== undefined) throw invalidOption(where, 'delayMs', delayMs, 'none, because `at` is given too')
  const aheadMs = at instanceof Date ? at.getTime() - Math.floor(nowMs) : Number.NaN
  // The lower bound catches a Date that was made from seconds.
  if (!(Math.abs(aheadMs) <= DELAY_MS_MAX))
    throw invalidOption(where, 'at', at instanceof Date ? String(at) : at, 'a Date within 366 days of now')
  return Math.max(0, aheadMs)
}
