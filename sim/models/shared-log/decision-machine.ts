import { type CoordinatorRecord, DecisionLog } from '../../../src/protocols/atomic-commit/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import { chunksOf, restoreFrom } from '../replicated-log/chunks.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'
import { COORDINATOR } from './coordinator-id.ts'

/** The decision log as the state machine of a simulated log node. */
export class DecisionMachine implements LogMachine {
  readonly #decisions = new DecisionLog()

  get state(): readonly Uint8Array[] {
    return chunksOf(this.#decisions)
  }

  /** The records for the next coordinator, valid once its predecessor is fenced. */
  get records(): readonly CoordinatorRecord[] {
    return this.#decisions.recordsOf(COORDINATOR)
  }

  /** The entry that fences the current coordinator. */
  get fenceEntry(): Uint8Array {
    return this.#decisions.fenceEntry(COORDINATOR)
  }

  /** Returns the entry's index, or 0 if it was refused. */
  apply(entry: Entry): number {
    let taken = 0
    this.#decisions.apply(entry, {
      recorded: (index, isAccepted) => {
        taken = isAccepted ? index : 0
      },
    })
    return taken
  }

  restore(state: unknown): void {
    restoreFrom(this.#decisions, state as readonly Uint8Array[])
  }

  read(): undefined {
    return undefined
  }

  copy(): DecisionMachine {
    const copy = new DecisionMachine()
    copy.restore(this.state)
    return copy
  }
}
