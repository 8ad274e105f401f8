import { assert, type Outcome } from '../../../src/platform/base/index.ts'
import type { Host, ModelTypes } from '../model.ts'

/** A pending write, and the messages that wait for it. */
export interface PendingWrite {
  readonly number: number
  readonly unit: unknown
  readonly held: readonly Sending[]
}

export interface Sending {
  readonly to: number
  readonly message: ModelTypes['message']
}

export interface Answer {
  readonly request: number
  readonly outcome: Outcome
  readonly value: unknown
}

const LATER_MAX = 1000

/**
 * Collects a node's outputs during one step. Nodes are copied but hosts are not, so the host is reset before each step.
 */
export class ExploredHost implements Host {
  readonly node: number
  readonly seed: number
  monotonicMs = 0
  writes: PendingWrite[] = []
  sent: Sending[] = []
  answers: Answer[] = []
  /** True if the step had an effect outside the node. */
  hasActed = false
  isHalted = false
  #later: (() => void)[] = []

  constructor(node: number) {
    this.node = node
    this.seed = node
  }

  get wallMs(): number {
    return this.monotonicMs
  }

  begin(monotonicMs: number, writes: readonly PendingWrite[]): void {
    this.monotonicMs = monotonicMs
    this.writes = [...writes]
    this.sent = []
    this.answers = []
    this.hasActed = false
    this.isHalted = false
    this.#later = []
  }

  send(to: number, message: ModelTypes['message']): void {
    this.hasActed = true
    this.sent.push({ to, message })
  }

  sendAfter(write: number, to: number, message: ModelTypes['message']): void {
    const at = this.writes.findIndex(({ number }) => number === write)
    const pending = this.writes[at]
    if (pending === undefined) this.send(to, message)
    else this.writes[at] = { ...pending, held: [...pending.held, { to, message }] }
  }

  persist(write: number, unit: unknown): void {
    this.hasActed = true
    this.writes.push({ number: write, unit, held: [] })
  }

  /** Timers fire within the same step, so their delay is not part of the state. */
  after(_delayMs: number, action: () => void): void {
    this.#later.push(action)
  }

  /** Runs the timers set during the step, including those that they set. */
  settle(): void {
    for (let done = 0; this.#later.length > 0; done++) {
      assert(done < LATER_MAX, 'a node sets a bounded number of timers in one step')
      this.#later.shift()!()
    }
  }

  answer(request: number, outcome: Outcome, value?: unknown): void {
    this.hasActed = true
    this.answers.push({ request, outcome, value })
  }

  /** Always true: a crash within a step equals a crash after it in which the writes and messages are lost. */
  reaches(): boolean {
    return true
  }

  halt(): void {
    this.hasActed = true
    this.isHalted = true
  }
}
