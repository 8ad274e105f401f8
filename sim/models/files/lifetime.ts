import type { Timer, Timers } from '../../../src/platform/base/index.ts'
import type { ProcessFault } from './files-types.ts'
import type { Machine } from './machine.ts'

/** The lifetime of one process. It may be killed before any statement; its later calls then have no effect. */
export class Lifetime implements Timers {
  readonly machine: Machine
  isDead = false
  /** The next sync of any file fails. */
  failsSync = false
  #statementsLeft = Number.POSITIVE_INFINITY
  #frozenUntilMs = 0
  #fullUntilMs = 0

  constructor(machine: Machine) {
    this.machine = machine
  }

  get isFrozen(): boolean {
    return this.machine.run.nowMs < this.#frozenUntilMs
  }

  get hasSpace(): boolean {
    return this.machine.run.nowMs >= this.#fullUntilMs
  }

  inject({ kind, amount }: ProcessFault): void {
    const { run, host } = this.machine
    const forMs = 10 * amount
    if (kind === 'kill') this.#statementsLeft = amount
    else if (kind === 'freeze') this.#frozenUntilMs = run.nowMs + forMs
    else if (kind === 'full disk') this.#fullUntilMs = run.nowMs + forMs
    else {
      this.failsSync = true
      // Restart the process, as the error's remedy advises.
      host.after(forMs, () => this.die())
    }
  }

  die(): void {
    this.isDead = true
  }

  /** A crash point before each statement and each output. Returns false if the process is dead. */
  reaches(): boolean {
    if (this.#statementsLeft-- === 0) this.die()
    return !this.isDead && this.machine.host.reaches()
  }

  saw(counter: string): void {
    if (this.reaches()) this.machine.run.saw(counter)
  }

  /** Handles an input now, or when a frozen process resumes. */
  take(input: () => void): void {
    const { run, host } = this.machine
    if (this.isDead) return
    if (this.isFrozen) host.after(this.#frozenUntilMs - run.nowMs, () => this.take(input))
    else input()
  }

  after(delayMs: number, action: () => void): Timer {
    let isWanted = true
    this.machine.host.after(delayMs, () => this.take(() => isWanted && action()))
    return {
      cancel() {
        isWanted = false
      },
    }
  }
}
