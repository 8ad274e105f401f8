import type { Timer, Timers } from '../../base/index.ts'
import type { Trouble } from './files-types.ts'
import type { Machine } from './machine.ts'

/** One process from its start to its death, which may come before any statement. It is not told: nothing has effect any more. */
export class Life implements Timers {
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

  get hasRoom(): boolean {
    return this.machine.run.nowMs >= this.#fullUntilMs
  }

  suffer({ kind, amount }: Trouble): void {
    const { run, host } = this.machine
    const forMs = 10 * amount
    if (kind === 'kill') this.#statementsLeft = amount
    else if (kind === 'freeze') this.#frozenUntilMs = run.nowMs + forMs
    else if (kind === 'full disk') this.#fullUntilMs = run.nowMs + forMs
    else {
      this.failsSync = true
      // As its error says, it is started again.
      host.after(forMs, () => this.die())
    }
  }

  die(): void {
    this.isDead = true
  }

  /** Asked before each statement, and before others hear anything. */
  reaches(): boolean {
    if (this.#statementsLeft-- === 0) this.die()
    return !this.isDead && this.machine.host.reaches()
  }

  saw(counter: string): void {
    if (this.reaches()) this.machine.run.saw(counter)
  }

  /** An input: now, or when it runs again. */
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
