import {
  type CoordinatorRecord,
  parseTransactionId,
  type TransactionId,
  transactionId,
} from '../../../atomic-commit/index.ts'
import { isFenbuError } from '../../../base/index.ts'
import type { NodeId } from '../../../consensus/index.ts'
import type { CoordinatorLease } from '../decision-log.ts'
import type { CommitRecord } from '../last-agent.ts'
import { DECISIONS, encoded, inBatches, type LogTree, unless } from './log-tree.ts'

/** What the node of a holder says. */
export interface LeaseData {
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
export class ZooKeeperLease implements CoordinatorLease {
  readonly name: string
  readonly records: readonly CoordinatorRecord[]
  readonly #tree: LogTree
  readonly #path: string
  readonly #data: LeaseData
  readonly #ended = new Set<TransactionId>()

  private constructor(tree: LogTree, path: string, data: LeaseData, decided: readonly CoordinatorRecord[]) {
    this.name = data.office
    // The coordinator takes the next epoch, which is this one: it was raised when the office was taken.
    this.records = [{ type: 'epoch', epoch: data.epoch - 1 }, ...decided]
    this.#tree = tree
    this.#path = path
    this.#data = data
  }

  /** After the node at `holder` was made: nothing is added by who held the office before. */
  static async read(tree: LogTree, path: string, data: LeaseData): Promise<ZooKeeperLease> {
    return new ZooKeeperLease(tree, path, data, await decidedIn(tree, data.office))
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
      await this.#tree.client.multi([{ type: 'check', path: this.#path, version: ANY_VERSION }, ...commits])
      return true
    } catch (error) {
      if (isFenbuError(error, 'COORDINATION_NO_NODE')) return false
      // An attempt whose answer was lost has written them all.
      if (isFenbuError(error, 'COORDINATION_NODE_EXISTS')) return true
      throw error
    }
  }

  async renew(): Promise<boolean> {
    const isHeld = await this.#writeLease(this.#data.leaseMs)
    await this.#forget()
    return isHeld
  }

  async release(isFinished: boolean): Promise<void> {
    await this.#forget()
    await this.#writeLease(isFinished ? null : 0)
  }

  async #writeLease(leaseMs: number | null): Promise<boolean> {
    const set = this.#tree.client.set(this.#path, encoded({ ...this.#data, leaseMs }))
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
