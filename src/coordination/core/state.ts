import { mix } from './hash.ts'
import { SessionTable } from './session-table.ts'
import { Freeze } from './snapshot/freeze.ts'
import { Tree } from './tree/tree.ts'
import { ZXID_ZERO, type Zxid } from './zxid.ts'

/** Everything that is replicated. */
export class CoordinationState {
  readonly freeze: Freeze = new Freeze()
  readonly sessions: SessionTable = new SessionTable(this.freeze)
  readonly tree: Tree
  /** The last one given out. */
  zxid: Zxid = ZXID_ZERO

  constructor(seed: number) {
    this.tree = new Tree(this.freeze, this.sessions, seed)
  }

  /** Equal states, equal digests: kept up to date with every change, so reading it costs nothing. */
  digest(): number {
    const contents = mix(this.tree.digest, this.sessions.digest)
    return mix(mix(contents, this.zxid.epoch), this.zxid.counter)
  }
}
