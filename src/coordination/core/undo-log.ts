import type { ByteWriter } from '../../bytes/index.ts'
import type { AclList } from './acl-table.ts'
import type { Mortality, Node } from './node.ts'

/** A node that came or went, with what it loses when it goes. */
interface Step {
  readonly node: Node
  readonly isNew: boolean
  readonly acl: AclList
  readonly mortality: Mortality | undefined
}

/** What a node was before a transaction. */
export interface Figures {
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
  readonly figures: Map<number, Figures> = new Map()
  readonly #stats: ByteWriter

  /** `stats` is memory that one transaction after the other uses: an array for each Stat would cost more than its change. */
  constructor(stats: ByteWriter) {
    this.#stats = stats
    stats.reset()
  }

  note(node: Node, isNew: boolean): void {
    this.steps.push({ node, isNew, acl: node.acl, mortality: node.mortality })
  }

  /** Before the node changes. */
  figuresOf(node: Node): Figures {
    let figures = this.figures.get(node.id)
    if (figures === undefined) {
      const { creates, acl, mortality } = node
      const writtenLeaseMs = mortality?.writtenLeaseMs
      figures = { address: undefined, statAt: this.#stats.length, creates, acl, writtenLeaseMs }
      node.writeStat(this.#stats)
      this.figures.set(node.id, figures)
    }
    return figures
  }
}
