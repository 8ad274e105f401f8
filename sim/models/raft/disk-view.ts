import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import {
  type DurableView,
  decodeHardState,
  type HardState,
} from '../../../src/protocols/consensus/raft/index.ts'
import type { LogDisk } from '../replicated-log/log-disk.ts'

/** One node's disk as the invariants of Raft see it. */
export class DiskView implements DurableView {
  readonly #disks: readonly LogDisk[]
  readonly #node: number

  /** Takes the run's array of disks, because a node's disk may be replaced. */
  constructor(disks: readonly LogDisk[], node: number) {
    this.#disks = disks
    this.#node = node
  }

  get term(): number {
    return this.#hardState?.term ?? 0
  }

  get votedFor(): NodeId | undefined {
    return this.#hardState?.votedFor
  }

  get lastIndex(): number {
    return this.#disk.lastIndex
  }

  has(index: number, epoch: number): boolean {
    return this.#disk.has(index, epoch)
  }

  get #disk(): LogDisk {
    return this.#disks[this.#node]!
  }

  get #hardState(): HardState | undefined {
    const { hardState } = this.#disk
    return hardState && readHardState(hardState)
  }
}

/** Cache of decoded hard states; written bytes never change. */
const decoded = new WeakMap<Uint8Array, HardState>()

export function readHardState(bytes: Uint8Array): HardState {
  const known = decoded.get(bytes)
  if (known) return known
  const hardState = decodeHardState(bytes)
  decoded.set(bytes, hardState)
  return hardState
}
