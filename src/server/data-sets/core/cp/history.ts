import type { Page } from '../../../../protocols/data-sets/index.ts'
import { PAGE_CHARS, PAGE_RECORDS_MAX } from '../../../../protocols/data-sets/index.ts'
import { type CpRecord, type CpSet, recordBytes } from './state.ts'

/** Memory for recent changes. A watch that falls further behind fails. */
const HISTORY_BYTES_MAX = 32 * 2 ** 20

/** The recent changes of all CP data sets, in version order, for watches. It is not part of a snapshot. */
export class ChangeHistory {
  #changes: (CpRecord | undefined)[] = []
  /** Index of the oldest change. */
  #start = 0
  #bytes = 0

  add(change: CpRecord): void {
    this.#changes.push(change)
    this.#bytes += recordBytes(change)
    while (this.#bytes > HISTORY_BYTES_MAX) {
      const oldest = this.#changes[this.#start]!
      this.#changes[this.#start++] = undefined
      this.#bytes -= recordBytes(oldest)
      oldest.set.trimmedVersion = oldest.version
    }
    if (this.#start * 2 > this.#changes.length) {
      this.#changes = this.#changes.slice(this.#start)
      this.#start = 0
    }
  }

  /** The changes of a data set after a version. A page never ends within one atomic write. */
  after(set: CpSet, prefix: string, afterVersion: number, latestVersion: number): Page {
    const records: CpRecord[] = []
    let chars = 0
    for (let at = this.#indexAfter(afterVersion); at < this.#changes.length; at++) {
      const change = this.#changes[at]!
      if (change.set !== set || !change.key.startsWith(prefix)) continue
      const version = records.at(-1)?.version ?? 0
      if ((chars >= PAGE_CHARS || records.length >= PAGE_RECORDS_MAX) && change.version !== version)
        return { records, hasMore: true, version }
      records.push(change)
      chars += change.key.length + change.value.length
    }
    return { records, hasMore: false, version: latestVersion }
  }

  #indexAfter(version: number): number {
    let low = this.#start
    for (let high = this.#changes.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (this.#changes[middle]!.version <= version) low = middle + 1
      else high = middle
    }
    return low
  }
}
