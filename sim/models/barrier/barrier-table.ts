import { assert } from '../../../src/platform/base/index.ts'
import type { ModelDisk } from '../../simulator/index.ts'
import type { BarrierUnit, Commit } from './barrier-call.ts'

const MARKS = ['action', 'confirm', 'cancel', 'handled', 'message', 'other message']

/** The committed barrier rows of one database. */
export class BarrierTable implements ModelDisk<BarrierUnit> {
  /** Creation time by row, oldest first. */
  readonly #madeMs: Map<number, number>
  readonly #committed: (commit: Commit) => void

  constructor(committed: (commit: Commit) => void, madeMs: Map<number, number> = new Map()) {
    this.#committed = committed
    this.#madeMs = madeMs
  }

  has(row: number): boolean {
    return this.#madeMs.has(row)
  }

  write(unit: BarrierUnit): void {
    if (unit.type === 'sweep') this.#sweep(unit.beforeMs)
    else {
      for (const mark of unit.marks) this.#madeMs.set(rowOf(unit.call.subject, mark), unit.atMs)
      this.#committed(unit)
    }
  }

  copy(): BarrierTable {
    return new BarrierTable(this.#committed, new Map(this.#madeMs))
  }

  #sweep(beforeMs: number): void {
    for (const [row, madeMs] of this.#madeMs) {
      if (madeMs >= beforeMs) return
      this.#madeMs.delete(row)
    }
  }
}

/** The primary key of a barrier row. */
export function rowOf(subject: number, mark: string): number {
  const index = MARKS.indexOf(mark)
  assert(index >= 0, 'the model knows every barrier operation')
  return subject * MARKS.length + index
}
