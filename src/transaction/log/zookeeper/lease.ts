import { isFenbuError, unlessCode } from '../../../platform/base/index.ts'
import {
  type CoordinatorRecord,
  parseTransactionId,
  type TransactionId,
  transactionId,
} from '../../../protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../protocols/consensus/index.ts'
import type { CommitRecord, CoordinatorLease } from '../decision-log.ts'
import { CAS_FAILED, DECISIONS, encoded, HOLDERS, inBatches, type LogTree } from './log-tree.ts'

/** The JSON data of a lease znode. The stored key `office` holds the coordinator id. */
export interface LeaseData {
  readonly office: string
  readonly epoch: number
  readonly databases: readonly string[]
  /** Counted from the last change of the znode. Null if released with nothing to recover. */
  readonly leaseMs: number | null
}

/** Number of completed decisions at which they are deleted. */
const ENDED_MAX = 100
const ANY_VERSION = -1

/** A coordinator lease that is owned while its znode exists. A takeover deletes the znode. */
export class ZooKeeperLease implements CoordinatorLease {
  readonly name: string
  readonly records: readonly CoordinatorRecord[]
  readonly #tree: LogTree
  readonly #path: string
  #data: LeaseData
  #version = 0
  readonly #ended = new Set<TransactionId>()

  private constructor(tree: LogTree, path: string, data: LeaseData, decided: readonly CoordinatorRecord[]) {
    this.name = data.office
    // The state machine increments the epoch, which acquiring the lease has already done.
    this.records = [{ type: 'epoch', epoch: data.epoch - 1 }, ...decided]
    this.#tree = tree
    this.#path = path
    this.#data = data
  }

  /** Call it after creating the znode at `path`, when the previous owner can add no more decisions. */
  static async read(tree: LogTree, path: string, data: LeaseData): Promise<ZooKeeperLease> {
    return new ZooKeeperLease(tree, path, data, await decidedIn(tree, data.office))
  }

  async write(records: readonly CoordinatorRecord[]): Promise<boolean> {
    for (const record of records) if (record.type === 'end') this.#ended.add(record.transaction)
    // Cleans up first: after the decisions are written, no error may suggest that they were not.
    if (this.#ended.size >= ENDED_MAX) await this.#forget()
    const commits = records
      .filter((record) => record.type === 'commit')
      .map(({ transaction, participants }) => {
        return { type: 'create', path: decisionPath(transaction), data: encoded(participants) } as const
      })
    // The epoch record needs no write: acquiring the lease stored it.
    if (commits.length === 0) return true
    try {
      await this.#tree.client.multi([{ type: 'check', path: this.#path, version: ANY_VERSION }, ...commits])
      return true
    } catch (error) {
      if (isFenbuError(error, 'COORDINATION_NO_NODE')) return false
      // An earlier attempt, whose reply was lost, has written them all.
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

  /** The write is conditional, so that it does not bring back an identity that an operator has removed. */
  async #writeLease(leaseMs: number | null): Promise<boolean> {
    const { client } = this.#tree
    for (;;) {
      const set = client.set(this.#path, encoded({ ...this.#data, leaseMs }), { version: this.#version })
      const written = await unlessCode(set, ...CAS_FAILED)
      if (written) {
        this.#version = written.version
        return true
      }

      const node = await this.#tree.read<LeaseData>(HOLDERS, this.#path.slice(HOLDERS.length + 1))
      if (node === undefined) return false
      this.#data = { ...this.#data, databases: node.value.databases }
      this.#version = node.version
    }
  }

  /** Deletes completed decisions. This needs no fencing: they stay complete under any lease owner. */
  async #forget(): Promise<void> {
    await inBatches([...this.#ended], async (transaction) => {
      await this.#tree.remove(decisionPath(transaction))
      this.#ended.delete(transaction)
    })
  }
}

export async function decidedIn(tree: LogTree, id: string): Promise<readonly CommitRecord[]> {
  const coordinator = id as NodeId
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
