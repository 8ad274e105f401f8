// Processes adopt the periods of `fenbu dal extend` up to a second apart. So that none misses a row, the command keeps new periods
// closed to inserts for that time, and a transaction, which skips the usual checks on PostgreSQL, reads the record itself.
import { algorithmOf, dalError, hasPeriods, intervalOf, specOf, type Table } from '../../core/index.ts'
import type { Connection } from '../../runtime/connection.ts'
import type { Transaction } from '../../runtime/transaction.ts'
import type { Planned } from '../query/query-planner.ts'
import type { LayoutGuard } from './layout-guard.ts'
import { RECHECK_MS, readRecord } from './layout-record.ts'

export class NewPeriods {
  readonly #guard: LayoutGuard
  readonly #readAtMs = new WeakMap<Transaction, number>()

  constructor(guard: LayoutGuard) {
    this.#guard = guard
  }

  /** True if the last records that were read allow this insert. */
  areOpen({ plan, analysis: { target } }: Planned): boolean {
    if (target?.type !== 'sharded' || plan.type === 'merge' || !hasPeriods(target)) return true
    const interval = intervalOf(specOf(target))!
    const to = this.#guard.openUntil.get(target.algorithm) ?? interval.to
    if (to >= interval.to) return true

    const open = algorithmOf({ ...interval, to }, 1).shards.map(({ suffix }) => suffix)
    const units = plan.type === 'single' ? [plan.unit] : plan.units
    return units.every((unit) => open.includes(unit.suffixOf(target.name)))
  }

  /** Fails unless the periods of an insert have been opened since. */
  async checkOpen(planned: Planned): Promise<void> {
    const { target } = planned.analysis
    await this.#guard.readPeriods([target])
    if (this.areOpen(planned)) return
    throw dalError(
      'DAL_KEY_INVALID',
      `the insert needs a period of ${target!.name} that fenbu dal extend is still adding; let that command finish, or run it again`,
    )
  }

  /** Adopts new periods through a session that the transaction has already, because a pooler may have no second one for it. */
  async refreshIn(connection: Connection, tables: readonly Table[]): Promise<void> {
    const transaction = connection.transaction!
    const [source] = transaction.sources
    if (source === undefined || !tables.some(hasPeriods) || this.#guard.isFresh(source)) return

    const startMs = performance.now()
    if (startMs - (this.#readAtMs.get(transaction) ?? -Infinity) < RECHECK_MS) return
    const record = await connection.use(source, {}, readRecord)
    if (record) this.#guard.adoptPeriods(record)
    this.#readAtMs.set(transaction, startMs)
  }
}
