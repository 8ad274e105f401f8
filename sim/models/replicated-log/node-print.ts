import type { LogFingerprint } from '../../../src/protocols/consensus/index.ts'
import { Fingerprint, type Renaming } from '../../simulator/index.ts'
import { nodeNumber } from './node-ids.ts'

/** A node's fingerprint, hashed once and reused for every renaming. */
export class NodePrint {
  readonly #low: number
  readonly #high: number
  readonly #about: readonly (readonly [node: number, low: number, high: number])[]

  constructor({ text, about }: LogFingerprint, host: unknown) {
    part.reset()
    part.text(text)
    part.value(host)
    this.#low = part.low | 0
    this.#high = part.high | 0
    this.#about = about.map(([id, what]) => {
      part.reset()
      part.text(what)
      return [nodeNumber(id), part.low | 0, part.high | 0]
    })
  }

  /** Sums the parts about other nodes, since they are unordered. */
  addTo(into: Fingerprint, renaming: Renaming): void {
    let sumLow = 0
    let sumHigh = 0
    for (const [node, low, high] of this.#about) {
      part.reset()
      part.number(renaming[node]!)
      part.number(low)
      part.number(high)
      sumLow = (sumLow + part.low) | 0
      sumHigh = (sumHigh + part.high) | 0
    }
    into.number(this.#low)
    into.number(this.#high)
    into.number(sumLow)
    into.number(sumHigh)
  }
}

const part = new Fingerprint()
