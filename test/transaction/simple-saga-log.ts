import { SagaLedger } from '../../sim/models/saga/saga-ledger.ts'
import type { Decision, Saga, SagaStep } from '../../src/transaction/core/index.ts'
import type { SagaLog, WaitingSaga } from '../../src/transaction/log/saga-log.ts'

const CLAIM_MS = 30_000

/** The log of the simulator, for several processes of one test. */
export class SimpleSagaLog implements SagaLog {
  readonly #ledger = new SagaLedger(CLAIM_MS)
  readonly #problems = new Map<string, string>()
  /** Passes by itself only when a test says so. */
  nowMs = 0
  /** Called before each method; an error that it throws reaches the caller. */
  onWrite: (method: string) => void | Promise<void> = () => {}

  async add(gid: string, steps: readonly SagaStep[]): Promise<boolean> {
    await this.onWrite('add')
    return this.#ledger.add(gid, steps, this.nowMs)
  }

  async decide(gid: string, decision: Decision, steps?: readonly SagaStep[]): Promise<Saga | undefined> {
    await this.onWrite('decide')
    return this.#ledger.decide(gid, decision, this.nowMs, steps)
  }

  async decisionOf(gid: string): Promise<Decision | undefined> {
    return this.#ledger.entries.get(gid)?.decision
  }

  async leaseDue(names: readonly string[]): Promise<readonly Saga[]> {
    return this.#ledger.take(names, this.nowMs)
  }

  async postpone(saga: Saga, left: readonly SagaStep[], delayMs: number, problem: string): Promise<void> {
    this.#ledger.postpone(saga, left, this.nowMs + delayMs)
    this.#problems.set(saga.gid, problem)
  }

  async forget(gid: string): Promise<void> {
    this.#ledger.forget(gid)
  }

  async existing(gids: readonly string[]): Promise<readonly string[]> {
    return (await this.gids()).filter((gid) => gids.includes(gid))
  }

  async gids(): Promise<readonly string[]> {
    return (await this.waiting()).map(({ gid }) => gid)
  }

  async undecided(): Promise<readonly string[]> {
    return (await this.waiting()).filter(({ decision }) => decision === undefined).map(({ gid }) => gid)
  }

  async waiting(): Promise<readonly WaitingSaga[]> {
    return [...this.#ledger.entries].map(([gid, { decision, steps, attempt, sinceMs }]) => {
      return { gid, decision, steps, attempt, ageMs: this.nowMs - sinceMs, problem: this.#problems.get(gid) }
    })
  }
}
