import { describeError, describeProblem } from '../platform/base/index.ts'
import { loginRefusalOf } from '../platform/engines/index.ts'
import { warn } from '../platform/telemetry/index.ts'
import type { IgnoredReason, IgnoredRecord } from './core/index.ts'
import type { RegistryDriver } from './driver.ts'
import type { ResolvedRegistryOptions } from './options.ts'
import { noneIgnored } from './status.ts'

/** A registry warns of at most this many ignored records in one window. */
const WARNINGS_MAX = 10
const WARNING_WINDOW_MS = 60_000
const SHOWN_LENGTH_MAX = 300

/** State shared by the registrations and subscriptions of one registry. */
export class RegistryContext {
  readonly driver: RegistryDriver
  readonly options: ResolvedRegistryOptions
  readonly url: string
  readonly ignored: Record<IgnoredReason, number> = noneIgnored()
  readonly #problems = new Map<object, Error>()
  #warnings = { count: 0, untilMs: 0 }

  constructor(driver: RegistryDriver, options: ResolvedRegistryOptions) {
    this.driver = driver
    this.url = driver.url
    this.options = options
  }

  /** The error of a login that the engine refuses. It explains all other errors, which may be timeouts. */
  get refusal(): Error | undefined {
    const { problem } = this.driver
    return loginRefusalOf(problem) === undefined ? undefined : problem
  }

  /** Message of the refusal, or else of the latest unresolved error. */
  get problem(): string | undefined {
    const problem = this.refusal ?? [...this.#problems.values()].at(-1) ?? this.driver.problem
    return problem && describeProblem(problem)
  }

  /** The unresolved error of `owner`. */
  problemOf(owner: object): Error | undefined {
    return this.#problems.get(owner)
  }

  /** Records an error of `owner`, which retries and later calls `recovered`. */
  report(owner: object, error: unknown): void {
    this.#problems.delete(owner)
    this.#problems.set(owner, error instanceof Error ? error : new Error(describeError(error)))
  }

  /** Counts an ignored record and warns of it. Any client can write records, so the warnings have a rate limit. */
  reportIgnored(service: string, name: string, { reason, detail }: IgnoredRecord): void {
    this.ignored[reason]++

    const nowMs = performance.now()
    if (nowMs >= this.#warnings.untilMs) this.#warnings = { count: 0, untilMs: nowMs + WARNING_WINDOW_MS }
    const count = ++this.#warnings.count
    if (count > WARNINGS_MAX) return
    const shown = (text: string): string => text.slice(0, SHOWN_LENGTH_MAX).replace(/\p{C}/gu, ' ')
    const more =
      count === WARNINGS_MAX ? '; for up to a minute, further ones are only counted in status().ignored' : ''
    warn(
      `the record ${shown(name)} of ${service} in ${this.url} is ignored (${reason}: ${shown(detail)})${more}`,
      {
        type: 'FenbuRegistry',
      },
    )
  }

  recovered(owner: object): void {
    this.#problems.delete(owner)
  }
}
