import type { ChangeType, Transaction, Zxid } from '../../../protocols/zookeeper/index.ts'
import type { Node, NodeChange, SessionState, Stamp, Tree } from '../../../protocols/zookeeper/internal.ts'
import type { CoordinationOutput } from './output.ts'

/** The transaction of one operation. It collects the changes, which are emitted once the operation has succeeded. */
export class OperationTransaction implements Transaction {
  readonly tree: Tree
  readonly session: SessionState
  readonly zxid: Zxid
  readonly wallMs: number
  readonly leaseMs: number
  readonly #changes: NodeChange[] = []

  constructor(tree: Tree, session: SessionState, { zxid, wallMs, leaseMs }: Stamp) {
    this.tree = tree
    this.session = session
    this.zxid = zxid
    this.wallMs = wallMs
    this.leaseMs = leaseMs
  }

  changed(type: ChangeType, node: Node, parent?: Node): void {
    this.#changes.push({ type, path: node.path, zxid: this.zxid, acl: node.acl, parentAcl: parent?.acl })
  }

  begin(): void {
    this.tree.begin()
  }

  commit(): void {
    this.tree.commit()
  }

  rollback(): void {
    this.tree.rollback()
    this.#changes.length = 0
  }

  emitChanges(out: CoordinationOutput): void {
    for (const change of this.#changes) out.changed(change)
  }
}
