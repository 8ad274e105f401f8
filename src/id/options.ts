import {
  booleanOption,
  checkKnownOptions,
  checkOptionGroup,
  invalidOption,
  oneOfOption,
  wholeNumberOption,
} from '../platform/base/index.ts'
import {
  bitsOf,
  ID_FORMATS,
  ID_FORMS,
  type IdForm,
  type IdFormat,
  type IdForms,
  NUMBER_BITS,
  NUMBER_LAYOUT,
  resolveLayout,
  SNOWFLAKE_DEFAULTS,
  type SnowflakeLayout,
} from './core/index.ts'

/** Options of every generator. */
export interface IdOptions<Form extends IdForm = 'bigint'> {
  /** Representation of the ids; see `IdForms`. Default `bigint`. */
  readonly form?: Form
  /** For `seal` and `open`: at least 16 bytes each, the newest last. Never remove or reorder those that are in use. */
  readonly secrets?: readonly string[]
}

export interface SnowflakeOptions<Form extends IdForm = 'bigint'> extends IdOptions<Form> {
  /** Bit layout. Default: 41 bits of ms, 10 of worker id and 12 of sequence; for `form: 'number'` 41, 6 and 6. */
  readonly layout?: Partial<SnowflakeLayout>
  /**
   * Time that is reserved ahead, and so the longest engine outage that the generator survives, in ms; at most
   * 3,500,000. Default 30 minutes.
   */
  readonly reserveMs?: number
  /**
   * Limit by which ids may run ahead of the clock after a burst or a clock rollback, in ms. Beyond it `next` throws and
   * `take` waits. Default 1000.
   */
  readonly aheadMsMax?: number
  /** After a larger clock rollback, switches to another worker id instead of waiting. Default false. */
  readonly newWorkerWhenBehind?: boolean
}

export interface SegmentIdOptions<Form extends IdForm = 'bigint'> extends IdOptions<Form> {
  /** Initial and smallest range size. Default 1000. */
  readonly stepMin?: number
  /** Largest range size. Between the two, the size adapts so that a range lasts 15 minutes. Default 1,000,000. */
  readonly stepMax?: number
  /** The first id. Default 1. */
  readonly start?: number
  /** Increment between ids. n counters with `start` 1 to n and `stride` n never collide. Default 1. */
  readonly stride?: number
}

const SEGMENT_DEFAULTS = {
  stepMin: 1_000,
  stepMax: 1_000_000,
  start: 1,
  stride: 1,
} as const

/** Stays below the limit of `WorkerNumber.reserve`, which is one hour. */
const RESERVE_MS_MAX = 3_500_000
const COMMON = ['form', 'secrets']

export function formatOf<Form extends IdForm>(
  where: string,
  form: Form | undefined,
): IdFormat<IdForms[Form]> {
  return ID_FORMATS[oneOfOption(where, 'form', form, 'bigint', ID_FORMS)] as unknown as IdFormat<
    IdForms[Form]
  >
}

export function checkIdOptions(where: string, options: object): void {
  checkKnownOptions(where, options, COMMON)
}

export interface ResolvedSnowflakeOptions {
  readonly layout: SnowflakeLayout
  readonly reserveMs: number
  readonly aheadMsMax: number
  readonly changesWorker: boolean
}

export function resolveSnowflakeOptions(
  where: string,
  options: SnowflakeOptions<IdForm>,
): ResolvedSnowflakeOptions {
  const d = SNOWFLAKE_DEFAULTS
  checkKnownOptions(where, options, [...COMMON, 'layout', ...Object.keys(d)])
  checkOptionGroup(where, 'layout', options.layout ?? {})
  const isNumber = options.form === 'number'
  const layout = resolveLayout({ ...(isNumber && NUMBER_LAYOUT), ...options.layout })
  if (isNumber && bitsOf(layout) > NUMBER_BITS)
    throw invalidOption(
      where,
      'bits of the layout',
      bitsOf(layout),
      `at most ${NUMBER_BITS} where the form is number`,
    )
  return {
    layout,
    reserveMs: wholeNumberOption(where, 'reserveMs', options.reserveMs, d.reserveMs, 1_000, RESERVE_MS_MAX),
    aheadMsMax: wholeNumberOption(where, 'aheadMsMax', options.aheadMsMax, d.aheadMsMax, 0, 60_000),
    changesWorker: booleanOption(
      where,
      'newWorkerWhenBehind',
      options.newWorkerWhenBehind,
      d.newWorkerWhenBehind,
    ),
  }
}

export type ResolvedSegmentOptions = Readonly<Record<keyof typeof SEGMENT_DEFAULTS, number>>

export function resolveSegmentOptions(
  where: string,
  options: SegmentIdOptions<IdForm>,
): ResolvedSegmentOptions {
  const d = SEGMENT_DEFAULTS
  checkKnownOptions(where, options, [...COMMON, ...Object.keys(d)])
  const stepMin = wholeNumberOption(where, 'stepMin', options.stepMin, d.stepMin, 1)
  return {
    stepMin,
    stepMax: wholeNumberOption(where, 'stepMax', options.stepMax, Math.max(stepMin, d.stepMax), stepMin),
    start: wholeNumberOption(where, 'start', options.start, d.start, 1),
    stride: wholeNumberOption(where, 'stride', options.stride, d.stride, 1),
  }
}
