import type { AttemptOutcome } from './attempt-outcome.ts'

/** Failures in a row after which an instance is ejected. */
export const EJECT_AFTER_FAILURES = 5
/** Length of the first ejection, in ms; the nth in close succession lasts n times as long. */
export const EJECT_MS = 30_000
export const EJECT_MS_MAX = 300_000
/** Share of the instances that may be ejected at a time; one always may if another is left. */
export const EJECT_SHARE_MAX = 0.1

interface Record {
  failures: number
  ejections: number
  untilMs: number
}

/**
 * Temporarily ejects instances after consecutive undeclared errors, timeouts or failures of a dependency. It never ejects
 * the last instance or a large share: if most fail, the cause is elsewhere. Connection failures are handled by `Health`.
 */
export class OutlierEjection<Choice extends object> {
  /** Instances that failed their last call or were ejected recently. */
  readonly #records = new Map<Choice, Record>()
  #members: ReadonlySet<Choice> = new Set()
  /** Ejections since the beginning. */
  total = 0

  update(members: readonly Choice[]): void {
    this.#members = new Set(members)
    for (const member of this.#records.keys()) if (!this.#members.has(member)) this.#records.delete(member)
  }

  /** Number of instances that are ejected now. */
  ejected(nowMs: number): number {
    let count = 0
    for (const { untilMs } of this.#records.values()) if (untilMs > nowMs) count++
    return count
  }

  admits(member: Choice, nowMs: number): boolean {
    if (this.#records.size === 0) return true
    const record = this.#records.get(member)
    return record === undefined || record.untilMs <= nowMs
  }

  onEnd(member: Choice, nowMs: number, outcome: AttemptOutcome): void {
    if (outcome === 'error' || outcome === 'degraded' || outcome === 'late') this.#failed(member, nowMs)
    else if (outcome === 'ok' && this.#records.size > 0) this.#answered(member, nowMs)
  }

  #answered(member: Choice, nowMs: number): void {
    const record = this.#records.get(member)
    if (record === undefined) return
    record.failures = 0
    if (ejectionsLeft(record, nowMs) === 0) this.#records.delete(member)
  }

  #failed(member: Choice, nowMs: number): void {
    let record = this.#records.get(member)
    if (record === undefined) {
      // The instance left the list while the call was in flight.
      if (!this.#members.has(member)) return
      record = { failures: 0, ejections: 0, untilMs: Number.NEGATIVE_INFINITY }
      this.#records.set(member, record)
    }
    // Calls that were in flight at the ejection do not count.
    if (record.untilMs > nowMs || ++record.failures < EJECT_AFTER_FAILURES || !this.#mayEject(nowMs)) return
    record.ejections = ejectionsLeft(record, nowMs) + 1
    this.total++
    record.untilMs = nowMs + Math.min(EJECT_MS * record.ejections, EJECT_MS_MAX)
    record.failures = 0
  }

  #mayEject(nowMs: number): boolean {
    const { size } = this.#members
    const after = this.ejected(nowMs) + 1
    return after < size && after <= Math.max(1, Math.floor(size * EJECT_SHARE_MAX))
  }
}

/** The ejection count, reduced by one for each `EJECT_MS` back in service. */
function ejectionsLeft({ ejections, untilMs }: Record, nowMs: number): number {
  if (ejections === 0) return 0
  return Math.max(0, ejections - Math.floor((nowMs - untilMs) / EJECT_MS))
}
