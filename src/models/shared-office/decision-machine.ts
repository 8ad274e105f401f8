import { type CoordinatorRecord, DecisionLog } from '../../atomic-commit/index.ts'
import type { Entry } from '../../consensus/index.ts'
import { chunksOf, restoreFrom } from '../replicated-log/chunks.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'
import { COORDINATOR } from './coordinator-id.ts'

/** The decisions of the coordinators as the machine of a replicated log. */
export class DecisionMachine implements LogMachine {
  readonly #decisions = new DecisionLog()

  get state(): readonly Uint8Array[] {
    return chunksOf(this.#decisions)
  }

  /** For the next coordinator, once its predecessor can decide nothing more. */
  get records(): readonly CoordinatorRecord[] {
    return this.#decisions.recordsOf(COORDINATOR)
  }

  /** The entry after which that is so. */
  get vacancy(): Uint8Array {
    return this.#decisions.fenceEntry(COORDINATOR)
  }

  /** The index of the entry; 0 if it was not taken. */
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
