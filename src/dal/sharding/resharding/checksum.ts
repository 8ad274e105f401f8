import { createHash } from 'node:crypto'
import type { RawRow } from '../../core/index.ts'

/** A count and a sum of row hashes, which does not depend on the order of the rows. */
export class Checksum {
  #rows = 0
  #sum = 0n

  add(row: RawRow): void {
    const texts = row.map((each) =>
      each === null || Object.is(each, -0)
        ? each
        : `${typeof each} ${each instanceof Uint8Array ? Buffer.from(each).toString('hex') : each}`,
    )
    this.#rows++
    this.#sum = BigInt.asUintN(
      64,
      this.#sum + createHash('sha256').update(JSON.stringify(texts)).digest().readBigUInt64BE(),
    )
  }

  toString(): string {
    return `${this.#rows} rows with the checksum ${this.#sum.toString(16)}`
  }
}
