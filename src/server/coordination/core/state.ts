import { ZXID_ZERO, type Zxid } from '../../../protocols/zookeeper/index.ts'
import { Freeze, mix, Tree } from '../../../protocols/zookeeper/internal.ts'
import { SessionTable } from './session-table.ts'

/** The replicated state. */
export class CoordinationState {
  readonly freeze: Freeze = new Freeze()
  readonly sessions: SessionTable = new SessionTable(this.freeze)
  readonly tree: Tree
  /** The last zxid assigned. */
  zxid: Zxid = ZXID_ZERO

  constructor(seed: number) {
    this.tree = new Tree(this.freeze, this.sessions, seed)
  }

  /** Equal states have equal digests. It is maintained incrementally, so reading it is cheap. */
  digest(): number {
    const contents = mix(this.tree.digest, this.sessions.digest)
    return mix(mix(contents, this.zxid.epoch), this.zxid.counter)
  }
}
