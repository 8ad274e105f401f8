import { below, chance, type Host, type RandomSource, type Run, seededRandom } from '../../simulator/index.ts'
import type { Audit } from './audit.ts'
import type { Contents, FilesDisk } from './files-disk.ts'
import type { FilesTypes } from './files-types.ts'

/** Share of the syncs that others may overtake. */
const SLOW_SYNCS = 0.25

/** The state that a node's processes share until a power cut: the page cache and the file locks. */
export class Machine {
  readonly host: Host<FilesTypes>
  readonly run: Run<FilesTypes>
  readonly audit: Audit
  readonly disk: FilesDisk
  readonly random: RandomSource
  readonly files: Contents[]
  /** The holder of each file's write lock. A dead process holds none. */
  readonly locks: ({ readonly isDead: boolean } | undefined)[]
  readonly #writing: (() => void)[] = []
  #writes = 0

  constructor(host: Host<FilesTypes>, disk: FilesDisk, run: Run<FilesTypes>, audit: Audit) {
    this.host = host
    this.run = run
    this.audit = audit
    this.disk = disk
    this.random = seededRandom(host.seed)
    this.files = [...disk.files]
    this.locks = this.files.map(() => undefined)
  }

  isLocked(file: number): boolean {
    return this.locks[file]?.isDead === false
  }

  isDirty(file: number): boolean {
    return this.files[file] !== this.disk.files[file]
  }

  /** Syncs the commits made so far, but not later ones. */
  sync(file: number, synced: () => void): void {
    const contents = this.files[file]!
    const write = (): void => {
      this.#writing.push(synced)
      // A function, so that a replay does not print all rows with each write.
      this.host.persist(++this.#writes, {
        type: 'file',
        file,
        commits: contents.commits,
        contents: () => contents,
      })
    }
    if (chance(this.random, SLOW_SYNCS))
      this.host.after(below(this.random, this.run.settings.slowSyncMs), write)
    else write()
  }

  written(): void {
    this.#writing.shift()!()
  }

  /** The kernel also writes dirty pages without a sync. */
  writeBack(): void {
    const file = below(this.random, this.files.length)
    if (this.isDirty(file)) this.sync(file, () => {})
  }
}
