import { barrierOpsOf, barrierVerdict, pivotHasCommitted } from '../../../src/inbox/core/index.ts'
import { PIVOT_NUMBER } from '../../../src/transaction/core/index.ts'
import type { Host } from '../../simulator/index.ts'
import type { SagaDisk } from './saga-disk.ts'
import type { CallStep, ResolvePivot, SagaTypes } from './saga-types.ts'

/** Executes steps in its own database. A step's change and its barrier rows are one transaction. */
export class Provider {
  readonly #host: Host<SagaTypes>
  readonly #tables: SagaDisk
  readonly #saw: (counter: string) => void
  #writes = 0

  constructor(host: Host<SagaTypes>, disk: SagaDisk, saw: (counter: string) => void) {
    this.#host = host
    this.#tables = disk.copy()
    this.#saw = saw
  }

  called(from: number, { id, gid, number, operation, isPossible }: CallStep): void {
    const marks = barrierOpsOf(operation).filter((mark) => !this.#tables.has(gid, number, mark))
    const verdict = barrierVerdict(operation, marks)
    const isDone = verdict === 'do' && isPossible
    if (verdict === 'skip') this.#saw(marks.includes('action') ? 'empty compensation' : 'duplicate call')
    if (verdict === 'too late')
      this.#saw(number === PIVOT_NUMBER && this.#tables.has(gid, number, 'cancel') ? 'pivot fenced' : verdict)
    if (isDone || verdict === 'skip') {
      const unit = { gid, number, operation, marks, isDone }
      this.#tables.write(unit)
      this.#host.persist(++this.#writes, unit)
      this.#host.sendAfter(this.#writes, from, { type: 'called', id, isDone: true })
    } else this.#host.send(from, { type: 'called', id, isDone: false })
  }

  /** Answers only when the rows that it has read or inserted are durable. */
  resolve(from: number, { id, gid }: ResolvePivot): void {
    const marks = this.#tables.has(gid, PIVOT_NUMBER, 'action') ? [] : barrierOpsOf('cancel')
    const unit = { gid, number: PIVOT_NUMBER, operation: 'cancel', marks, isDone: false } as const
    this.#tables.write(unit)
    const isDone = pivotHasCommitted(this.#tables.marksOf(gid, PIVOT_NUMBER)) === true
    this.#host.persist(++this.#writes, unit)
    this.#host.sendAfter(this.#writes, from, { type: 'called', id, isDone })
  }
}
