import type { CoordinatorRecord, TransactionId } from '../../atomic-commit/index.ts'
import { txError } from '../errors.ts'
import type { AgentOutcome, CommitRecord, LastAgent } from '../log/last-agent.ts'
import type { Branch } from '../resource/branch.ts'
import { pause, type TransactionWorld, within } from '../world.ts'

const RETRY_MS = 200

/**
 * Writes decisions by committing the part of the last agent, side by side. Unlike those of `DecisionWriter` they cannot be
 * tried again: if one fails, the log is asked until it is known what became of it.
 */
export class LastAgentWriter {
  readonly agent: LastAgent
  /** Why it is not known how they ended. */
  readonly problems: Map<TransactionId, unknown> = new Map()
  readonly #timeoutMs: number
  readonly #world: TransactionWorld
  /** What waits for each decision that may be written or not. */
  readonly #uncertain = new Map<TransactionId, (() => void)[]>()
  /** Until all databases have committed. */
  readonly #written = new Set<TransactionId>()
  #isClosed = false

  constructor(agent: LastAgent, timeoutMs: number, world: TransactionWorld) {
    this.agent = agent
    this.#timeoutMs = timeoutMs
    this.#world = world
  }

  /** Is shown every record; true for a decision in which the last agent has changed something. */
  handles(record: CoordinatorRecord): record is CommitRecord {
    if (record.type === 'end') this.#written.delete(record.transaction)
    return record.type === 'commit' && record.participants.some((name) => name === this.agent.database)
  }

  /** There is no answer if it is closed before the outcome is known. */
  async write(record: CommitRecord, branch: Branch, report: (outcome: AgentOutcome) => void): Promise<void> {
    const { transaction } = record
    const waiting: (() => void)[] = []
    this.#uncertain.set(transaction, waiting)
    const isCommitted = await branch.commitAsLastAgent((session) =>
      within(this.#world, this.#timeoutMs, this.agent.commit(session, record), () => {
        throw txError('TX_UNAVAILABLE', `no answer from ${branch.database} within ${this.#timeoutMs} ms`)
      }),
    )
    // Also after an error of the server: one that panics in the middle of a commit says so first.
    const outcome = isCommitted ? 'committed' : await this.#pollOutcome(transaction)
    this.problems.delete(transaction)
    if (outcome === undefined) return
    if (outcome !== 'superseded' || isCommitted === false) this.#uncertain.delete(transaction)
    // The words in which the database has refused a former holder would only mislead.
    if (outcome === 'superseded' && isCommitted === false) branch.problem = undefined
    if (outcome === 'committed') this.#written.add(transaction)
    report(outcome)
    if (outcome === 'committed') for (const action of waiting) action()
  }

  /** Calls the action as soon as the decision is durable, and never if it fails. False if it is none of these. */
  after(transaction: TransactionId, action: () => void): boolean {
    if (!this.#written.has(transaction)) return this.#uncertain.get(transaction)?.push(action) !== undefined
    action()
    return true
  }

  /** Whether the decision may have been written, and carried out by the next coordinator. */
  isUncertain(transaction: TransactionId): boolean {
    return this.#uncertain.has(transaction)
  }

  close(): void {
    this.#isClosed = true
  }

  async #pollOutcome(transaction: TransactionId): Promise<AgentOutcome | undefined> {
    while (!this.#isClosed) {
      try {
        const outcome = await this.agent.outcome(transaction)
        if (outcome !== undefined) return outcome
        this.problems.set(transaction, `its part in ${this.agent.database} is still open`)
      } catch (error) {
        this.problems.set(transaction, error)
      }
      await pause(this.#world, RETRY_MS)
    }
    return undefined
  }
}
