import { NEVER_MS, type Run, type Settlement } from '../../../src/workflow/core/index.ts'
import type { Run as Simulation } from '../../simulator/index.ts'

/** Checks parents against the rows of their children. */
export class FamilyLedger {
  readonly #simulation: Pick<Simulation, 'violated'>
  readonly #rows = new Map<string, Run>()
  /** By parent, and by the `uid` and the operation that have started them: the ids of the children. */
  readonly #children = new Map<string, readonly string[]>()

  constructor(simulation: Pick<Simulation, 'violated'>) {
    this.#simulation = simulation
  }

  unfinishedOf(id: string): readonly Run[] {
    return this.#childrenOf(id).filter(({ record }) => record.endedMs === undefined)
  }

  stored(row: Run): void {
    const { id, record, dueMs } = row
    const parent = record.parent && this.#rows.get(record.parent.id)
    if (parent && !this.#rows.has(id))
      for (const key of [parent.id, `${parent.record.uid} ${parent.record.journal.length - 1}`])
        this.#children.set(key, [...(this.#children.get(key) ?? []), id])
    this.#rows.set(id, row)
    if (record.endedMs === undefined) return

    if (parent && dueMs !== NEVER_MS && parent.record.journal.at(-1)?.endedMs === undefined)
      this.#simulation.violated('a child is kept until its parent has the outcome', id)
    if (this.#childrenOf(id).some((child) => child.dueMs === NEVER_MS))
      this.#simulation.violated('the children of a finished run expire', id)
    this.checkJoined(id)
  }

  checkJoined(id: string): void {
    if (this.unfinishedOf(id).length > 0)
      this.#simulation.violated('a parent compensates and ends only after its children', id)
  }

  settled(uid: string, index: number, settlement: Settlement): void {
    const received = 'outcomes' in settlement ? settlement.outcomes : Object.values(settlement)
    const stored = this.#childrenOf(`${uid} ${index}`).map(({ record: { outcome } }) => {
      if (outcome?.type === 'completed') return outcome.value
      return outcome?.type === 'failed' ? outcome.error : undefined
    })
    if (JSON.stringify(received) !== JSON.stringify(stored))
      this.#simulation.violated(
        'a parent gets the outcome of each child once',
        JSON.stringify({ uid, received, stored }),
      )
  }

  #childrenOf(key: string): readonly Run[] {
    return (this.#children.get(key) ?? []).flatMap((id) => this.#rows.get(id) ?? [])
  }
}
