import { sleep, withTimeout } from '../../platform/base/index.ts'
import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import type { Branch } from '../resource/branch.ts'
import type { AgentOutcome, LastAgent } from '../resource/last-agent.ts'

const RETRY_MS = 200

/**
 * Writes commit decisions by committing the branch of the last agent, concurrently. Unlike a write of `DecisionWriter`,
 * such a commit cannot be retried: after a failure the agent is polled until the outcome is known.
 */
export class LastAgentWriter {
  /** Reasons why outcomes are still unknown, by transaction. */
  readonly problems: Map<TransactionId, unknown> = new Map()
  readonly #timeoutMs: number
  readonly #world: TransactionWorld
  /** Callbacks that wait for each decision whose outcome is unknown. */
  readonly #uncertain = new Map<TransactionId, (() => void)[]>()
  /** Durable decisions, kept until all databases have committed. */
  readonly #written = new Map<TransactionId, LastAgent>()
  #isClosed = false

  constructor(timeoutMs: number, world: TransactionWorld) {
    this.#timeoutMs = timeoutMs
    this.#world = world
  }

  /** Drops the decision of a transaction that is complete. False if this writer does not have it. */
  end(transaction: TransactionId): boolean {
    return this.#written.delete(transaction)
  }

  /**
   * Commits the branch with the decision. `report` is not called if the writer is closed before the outcome is known.
   */
  async write(
    agent: LastAgent,
    transaction: TransactionId,
    branch: Branch,
    report: (outcome: AgentOutcome) => void,
  ): Promise<void> {
    const waiting: (() => void)[] = []
    this.#uncertain.set(transaction, waiting)
    const isCommitted = await branch.commitAsLastAgent((session) =>
      withTimeout(this.#world.timers, this.#timeoutMs, agent.commit(session, transaction), () => {
        // Not one of fenbu's errors, which some dialects take for a refusal: the commit may still succeed.
        throw new Error(`no answer from ${branch.database} within ${this.#timeoutMs} ms`)
      }),
    )
    // The agent is also polled after a server error: a server that panics during a commit reports an error first.
    const outcome = isCommitted
      ? 'committed'
      : await this.#pollOutcome(agent, transaction, isCommitted === false ? branch.problem : undefined)
    this.problems.delete(transaction)
    if (outcome === undefined) return
    this.#uncertain.delete(transaction)
    if (outcome === 'rolled-back') branch.problem = agent.explain(branch.problem)
    if (outcome === 'committed') this.#written.set(transaction, agent)
    report(outcome)
    if (outcome === 'committed') for (const action of waiting) action()
  }

  /**
   * Calls `action` once the decision is durable, and never if it fails. False if this writer does not handle the
   * transaction.
   */
  after(transaction: TransactionId, action: () => void): boolean {
    if (!this.#written.has(transaction)) return this.#uncertain.get(transaction)?.push(action) !== undefined
    action()
    return true
  }

  /** Whether this database has committed the transaction as its last agent. */
  hasCommitted(transaction: TransactionId, database: string): boolean {
    return this.#written.get(transaction)?.database === database
  }

  /** Whether the decision may have been written, so that the next lease owner may commit it. */
  isUncertain(transaction: TransactionId): boolean {
    return this.#uncertain.has(transaction)
  }

  close(): void {
    this.#isClosed = true
  }

  async #pollOutcome(
    agent: LastAgent,
    transaction: TransactionId,
    refusal: unknown,
  ): Promise<AgentOutcome | undefined> {
    while (!this.#isClosed) {
      try {
        return await agent.outcome(transaction, refusal)
      } catch (error) {
        this.problems.set(transaction, error)
      }
      await sleep(this.#world.timers, RETRY_MS)
    }
    return undefined
  }
}
