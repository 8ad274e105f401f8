import { isFenbuError } from '../../../../src/platform/base/index.ts'
import type { ReplicatedMap } from '../../../../src/server/data-sets/index.ts'
import type { WriteAheadLog } from '../../../../src/server/storage/index.ts'
import { MapNode } from './map-node.ts'
import type { PartSetup } from './virtual-node.ts'

/** A server on a faulty disk. It may stop only because of an injected fault, and never starts with less data than it had. */
export class FaultyDiskNode extends MapNode {
  /** Files whose contents were damaged. */
  readonly damaged = new Set<string>()
  /** Files for which the disk has reported an error. */
  readonly failing = new Set<string>()
  /** Why it stopped, each time. */
  readonly stops: string[] = []
  #wal: WriteAheadLog | undefined

  protected override openPart(setup: PartSetup): Promise<ReplicatedMap> {
    const { wal } = setup
    const [had, has] = [this.#wal?.status().batches ?? 0, wal.status().batches]
    if (has < had)
      throw new Error(`${this.member.id} starts with ${has} batches, and had acknowledged ${had}`)
    this.#wal = wal
    wal.onFailure = setup.onFailure
    return super.openPart(setup)
  }

  protected override failed(error: unknown): void {
    if (!this.isUp) return
    const reason = this.#reasonOf(error)
    if (reason === undefined) super.failed(error)
    else this.stops.push(reason)
    this.kill(false)
  }

  #reasonOf(error: unknown): string | undefined {
    if (!isFenbuError(error)) return undefined
    const { code, message, cause } = error
    const named = (paths: Set<string>): string | undefined =>
      [...paths].find((path) => message.includes(path))
    if (code === 'FILE_FAILED' && named(this.failing)) return 'stopped for an error of the disk'
    const file = named(this.damaged)
    // Damage to the first bytes of a file makes it look like one of another program or version.
    const isExplained =
      code === 'STORAGE_CORRUPT'
        ? /byte \d+|\d+ bytes/.test(message)
        : /^STORAGE_(FOREIGN|VERSION)$/.test(code)
    if (file && isExplained) return `damaged ${file.endsWith('.wal') ? 'log' : 'snapshot'} detected`
    return this.#reasonOf(cause)
  }
}
