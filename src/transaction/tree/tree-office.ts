import {
  type CoordinatorRecord,
  parseTransactionId,
  type TransactionId,
  transactionId,
} from '../../atomic-commit/index.ts'
import { isFenbuError } from '../../base/index.ts'
import type { NodeId } from '../../consensus/index.ts'
import type { HeldOffice } from '../decisions.ts'
import type { CommitRecord } from '../last-agent.ts'
import { DECISIONS, encoded, inBatches, type LogTree, unless } from './log-tree.ts'

/** What the node of a holder says. */
export interface Tenure {
  readonly office: string
  readonly epoch: number
  readonly databases: readonly string[]
  /** From the last change of the node on; null if the office was left in good order. */
  readonly leaseMs: number | null
}

/** So many transactions that have ended may stay in the tree. */
const ENDED_MAX = 100
const ANY_VERSION = -1

/** An office that is held for as long as the node of its holder is there: whoever takes it deletes that. */
export class TreeOffice implements HeldOffice {
  readonly name: string
  readonly records: readonly CoordinatorRecord[]
  readonly #tree: LogTree
  readonly #holder: string
  readonly #tenure: Tenure
  readonly #ended = new Set<TransactionId>()

  private constructor(tree: LogTree, holder: string, tenure: Tenure, decided: readonly CoordinatorRecord[]) {
    this.name = tenure.office
    // The coordinator takes the next epoch, which is this one: it was raised when the office was taken.
    this.records = [{ type: 'office', epoch: tenure.epoch - 1 }, ...decided]
    this.#tree = tree
    this.#holder = holder
    this.#tenure = tenure
  }

  /** After the node at `holder` was made: nothing is added by who held the office before. */
  static async read(tree: LogTree, holder: string, tenure: Tenure): Promise<TreeOffice> {
    return new TreeOffice(tree, holder, tenure, await decidedIn(tree, tenure.office))
  }

  async write(records: readonly CoordinatorRecord[]): Promise<boolean> {
    for (const record of records) if (record.type === 'end') this.#ended.add(record.transaction)
    // First: once a decision is written, nothing may fail as if it were not.
    if (this.#ended.size >= ENDED_MAX) await this.#forget()
    const commits = records
      .filter((record) => record.type === 'commit')
      .map(({ transaction, participants }) => {
        return { type: 'create', path: decisionPath(transaction), data: encoded(participants) } as const
      })
    // That the office is held was written when it was taken.
    if (commits.length === 0) return true
    try {
      await this.#tree.client.multi([{ type: 'check', path: this.#holder, version: ANY_VERSION }, ...commits])
      return true
    } catch (error) {
      if (isFenbuError(error, 'COORDINATION_NO_NODE')) return false
      // An attempt whose answer was lost has written them all.
      if (isFenbuError(error, 'COORDINATION_NODE_EXISTS')) return true
      throw error
    }
  }

  async renew(): Promise<boolean> {
    const isHeld = await this.#lease(this.#tenure.leaseMs)
    await this.#forget()
    return isHeld
  }

  async leave(isFinished: boolean): Promise<void> {
    await this.#forget()
    await this.#lease(isFinished ? null : 0)
  }

  async #lease(leaseMs: number | null): Promise<boolean> {
    const set = this.#tree.client.set(this.#holder, encoded({ ...this.#tenure, leaseMs }))
    return (await unless(['COORDINATION_NO_NODE'], set)) !== undefined
  }

  /** Needs no fence: that all databases have committed stays true whoever holds the office. */
  async #forget(): Promise<void> {
    await inBatches([...this.#ended], async (transaction) => {
      await this.#tree.remove(decisionPath(transaction))
      this.#ended.delete(transaction)
    })
  }
}

export async function decidedIn(tree: LogTree, office: string): Promise<readonly CommitRecord[]> {
  const coordinator = office as NodeId
  const nodes = await tree.upToDate(() => tree.readAll<NodeId[]>(`${DECISIONS}/${coordinator}`))
  return nodes
    .filter((node) => node !== undefined)
    .map(({ name, value: participants }) => {
      const [epoch, number] = name.split('.').map(Number) as [number, number]
      return { type: 'commit', transaction: transactionId({ coordinator, epoch, number }), participants }
    })
}

export function decisionPath(transaction: string): string {
  const { coordinator, epoch, number } = parseTransactionId(transaction as TransactionId)!
  return `${DECISIONS}/${coordinator}/${epoch}.${number}`
}
