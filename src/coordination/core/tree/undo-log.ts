import type { ByteWriter } from '../../../bytes/index.ts'
import type { AclList } from './acl-table.ts'
import type { ExpiryPolicy, Node } from './node.ts'

/** A node that came or went, with what it loses when it goes. */
interface Step {
  readonly node: Node
  readonly isNew: boolean
  readonly acl: AclList
  readonly expiry: ExpiryPolicy | undefined
}

/** What a node was before a transaction. */
export interface SavedNode {
  /** Where its record was while it had other data; undefined if they were not replaced. */
  address: number | undefined
  /** Where its Stat is among those that were put aside. */
  readonly statAt: number
  readonly creates: number
  readonly acl: AclList
  readonly writtenLeaseMs: number | undefined
}

/** How to take back what a transaction has done so far. */
export class UndoLog {
  /** First one first. */
  readonly steps: Step[] = []
  /** By node, of those that have changed. */
  readonly savedNodes: Map<number, SavedNode> = new Map()
  readonly #stats: ByteWriter

  /** `stats` is memory that one transaction after the other uses: an array for each Stat would cost more than its change. */
  constructor(stats: ByteWriter) {
    this.#stats = stats
    stats.reset()
  }

  note(node: Node, isNew: boolean): void {
    this.steps.push({ node, isNew, acl: node.acl, expiry: node.expiry })
  }

  /** Before the node changes. */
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
