import type { Random } from '../../src/platform/base/index.ts'
import { chance } from './random.ts'
import type { VirtualFile } from './virtual-file.ts'

export interface NameCounts {
  /** Creations, renamings and removals that a crash undid. */
  lostNames: number
  /** Those that survived a crash although the folder was not synced. */
  keptNames: number
}

/** One atomic creation, rename or removal. */
interface NameChange {
  readonly number: number
  readonly set: readonly (readonly [name: string, file: VirtualFile | undefined])[]
}

/** The entries of one directory: the visible ones and the durable ones. */
export class VirtualFolder {
  readonly #names = new Map<string, VirtualFile>()
  readonly #onDisk = new Map<string, VirtualFile>()
  #changes: NameChange[] = []
  #nextNumber = 0

  get names(): ReadonlyMap<string, VirtualFile> {
    return this.#names
  }

  get position(): number {
    return this.#nextNumber
  }

  change(...set: NameChange['set']): void {
    const made = { number: this.#nextNumber++, set }
    this.#changes.push(made)
    apply(made, this.#names)
  }

  synced(position: number): void {
    for (const made of this.#changes) if (made.number < position) apply(made, this.#onDisk)
    this.#changes = this.#changes.filter((made) => made.number >= position)
  }

  /** Keeps or loses each unsynced change independently, since a journal may write them in any order. */
  powerCut(random: Random, counts: NameCounts): void {
    for (const made of this.#changes) {
      const kept = chance(random, 0.5)
      if (kept) apply(made, this.#onDisk)
      counts[kept ? 'keptNames' : 'lostNames']++
    }
    this.#changes = []
    this.#names.clear()
    for (const [name, file] of this.#onDisk) this.#names.set(name, file)
  }
}

function apply(change: NameChange, names: Map<string, VirtualFile>): void {
  for (const [name, file] of change.set) {
    names.delete(name)
    if (!file) continue
    // A file has one name: there are no hard links here.
    for (const [other, found] of names) if (found === file) names.delete(other)
    names.set(name, file)
  }
}
