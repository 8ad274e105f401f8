import type { ByteWriter } from '../../../platform/bytes/index.ts'
import type { AclList } from './acl-table.ts'
import type { ExpiryPolicy, Node } from './node.ts'

/** A create or a delete, with the properties that a delete discards. */
interface Step {
  readonly node: Node
  readonly isNew: boolean
  readonly acl: AclList
  readonly expiry: ExpiryPolicy | undefined
}

/** The state of a node before the transaction. */
export interface SavedNode {
  /** Address of its old record. Undefined unless its data was replaced. */
  address: number | undefined
  /** Offset of its old Stat in the shared buffer. */
  readonly statAt: number
  readonly creates: number
  readonly acl: AclList
  readonly writtenLeaseMs: number | undefined
}

/** The information needed to roll back a multi. */
export class UndoLog {
  /** Oldest first. */
  readonly steps: Step[] = []
  /** The saved state of each changed node, by id. */
  readonly savedNodes: Map<number, SavedNode> = new Map()
  readonly #stats: ByteWriter

  /**
   * `stats` is reused by all transactions, because allocating an array for each Stat would cost more than the change.
   */
  constructor(stats: ByteWriter) {
    this.#stats = stats
    stats.reset()
  }

  note(node: Node, isNew: boolean): void {
    this.steps.push({ node, isNew, acl: node.acl, expiry: node.expiry })
  }

  /** Saves the node's state, once. Call it before the node changes. */
  save(node: Node): SavedNode {
    let saved = this.savedNodes.get(node.id)
    if (saved === undefined) {
      const { creates, acl, expiry } = node
      const writtenLeaseMs = expiry?.writtenLeaseMs
      saved = { address: undefined, statAt: this.#stats.length, creates, acl, writtenLeaseMs }
      node.writeStat(this.#stats)
      this.savedNodes.set(node.id, saved)
    }
    return saved
  }
}
