import type { Run } from '../../../src/workflow/core/index.ts'
import type { ModelDisk } from '../../simulator/index.ts'
import type { BarrierUnit } from '../barrier/barrier-call.ts'
import type { BarrierTable } from '../barrier/barrier-table.ts'
import type { RowsUnit } from './statements.ts'

/** The durable tables of a node. The database uses `runs`, and the service uses `barrier`. */
export class WorkflowDisk implements ModelDisk<RowsUnit | BarrierUnit> {
  readonly barrier: BarrierTable
  readonly runs: Map<string, Run>
  readonly #committed: (unit: RowsUnit) => void

  constructor(
    barrier: BarrierTable,
    committed: (unit: RowsUnit) => void,
    runs: Map<string, Run> = new Map(),
  ) {
    this.barrier = barrier
    this.runs = runs
    this.#committed = committed
  }

  write(unit: RowsUnit | BarrierUnit): void {
    if (unit.type === 'rows') {
      for (const row of unit.rows) this.runs.set(row.id, row)
      this.#committed(unit)
    } else this.barrier.write(unit)
  }

  copy(): WorkflowDisk {
    return new WorkflowDisk(this.barrier.copy(), this.#committed, new Map(this.runs))
  }
}
