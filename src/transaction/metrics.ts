import type { Clock } from '../platform/base/index.ts'
import { gauge, type MetricFamily, type Sample } from '../platform/telemetry/index.ts'
import type { PreparedBranch } from './resource/resource-manager.ts'

/** The branches in doubt: those that two recovery scans in a row have found prepared. A healthy commit is much shorter. */
export class InDoubtBranches {
  readonly #clock: Clock
  /** By database and transaction: the monotonic time of the prepare, and whether the scan before has seen it too. */
  readonly #prepared = new Map<
    string,
    ReadonlyMap<string, { readonly sinceMs: number; readonly isInDoubt: boolean }>
  >()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Takes the result of a scan. Where the database does not record the time of a prepare, the first scan stands for it. */
  scanned(database: string, branches: readonly PreparedBranch[]): void {
    const [before, nowMs] = [this.#prepared.get(database), this.#clock.monotonicMs()]
    const entries = branches.map(({ transaction, sinceMs }) => {
      const seen = before?.get(transaction)
      const ageMs = sinceMs === undefined ? 0 : Math.max(0, this.#clock.wallMs() - sinceMs)
      return [
        transaction,
        { sinceMs: seen?.sinceMs ?? nowMs - ageMs, isInDoubt: seen !== undefined },
      ] as const
    })
    this.#prepared.set(database, new Map(entries))
  }

  /** The transaction of a database's oldest branch in doubt, if that was prepared more than `ageMs` ago. */
  oldestAbove(database: string, ageMs: number): string | undefined {
    let oldest: string | undefined
    let oldestMs = this.#clock.monotonicMs() - ageMs
    for (const [transaction, { sinceMs, isInDoubt }] of this.#prepared.get(database) ?? []) {
      if (!isInDoubt || sinceMs >= oldestMs) continue
      oldest = transaction
      oldestMs = sinceMs
    }
    return oldest
  }

  metrics(databases: readonly string[]): readonly MetricFamily[] {
    const nowMs = this.#clock.monotonicMs()
    const samplesOf = (measure: (agesMs: readonly number[]) => number): readonly Sample[] =>
      databases.flatMap((database) => {
        const branches = this.#prepared.get(database)
        if (branches === undefined) return []
        const agesMs = [...branches.values()].flatMap(({ sinceMs, isInDoubt }) =>
          isInDoubt ? nowMs - sinceMs : [],
        )
        return [[{ database }, measure(agesMs)]]
      })
    return [
      gauge(
        'fenbu_transaction_in_doubt',
        'Prepared branches that wait for a decision.',
        samplesOf(({ length }) => length),
      ),
      gauge(
        'fenbu_transaction_oldest_in_doubt_age_seconds',
        'Age of the oldest prepared branch that waits for a decision.',
        samplesOf((agesMs) => agesMs.reduce((a, b) => Math.max(a, b), 0) / 1_000),
      ),
    ]
  }
}
