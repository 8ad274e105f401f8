import {
  type CallSummary,
  DURATION_BOUNDS_SECONDS,
  type ProvidedService,
  type RecentCalls,
} from '../../core/index.ts'

/** The result of `recent` of the built-in service `fenbu.Statistics`. */
export interface RecentStatistics {
  /** Upper bounds of the duration buckets, in ms. */
  readonly boundsMs: readonly number[]
  /** One entry for each group and version. */
  readonly services: readonly {
    readonly service: string
    readonly group: string
    readonly version: string
    /** Only the methods with a call in the last five minutes. */
    readonly methods: readonly RecentMethod[]
  }[]
}

export interface RecentMethod {
  /** Absent for the one entry that counts all calls of methods that the service does not have. */
  readonly name?: string
  readonly fiveMinutes: CallSummary
  /** Absent if it had no call. */
  readonly lastMinute?: CallSummary
  /** The number of calls since the last successful one, by code. Absent if there are none. */
  readonly sinceSuccess?: CallSummary['codes']
}

const MINUTE_MS = 60_000

/** The recent calls of these services at `nowMs`, in monotonic ms. */
export function recentStatistics(provided: readonly ProvidedService[], nowMs: number): RecentStatistics {
  const entryOf = (recent: RecentCalls, name?: string): readonly RecentMethod[] => {
    const fiveMinutes = recent.summary(nowMs, 5 * MINUTE_MS)
    if (fiveMinutes === undefined) return []
    const lastMinute = recent.summary(nowMs, MINUTE_MS)
    const { sinceSuccess } = recent
    return [
      {
        ...(name !== undefined && { name }),
        fiveMinutes,
        ...(lastMinute && { lastMinute }),
        ...(sinceSuccess && { sinceSuccess }),
      },
    ]
  }

  return {
    boundsMs: DURATION_BOUNDS_SECONDS.map((seconds) => seconds * 1000),
    services: provided.map(({ service, group, version, methods, unknownMethods }) => {
      const known = [...methods.values()].flatMap(({ recent, name }) => entryOf(recent, name))
      return { service, group, version, methods: [...known, ...entryOf(unknownMethods)] }
    }),
  }
}
