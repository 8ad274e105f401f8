/** Classes of latencies within a factor of two; so a figure is off by less than 5 %. */
const PER_OCTAVE = 16
const CLASSES = 32 * PER_OCTAVE

/** Counts latencies in classes: to keep each of a million would slow down the client that measures. */
export class Latencies {
  #counts = new Uint32Array(CLASSES)
  #total = 0

  add(ms, count = 1) {
    const microseconds = Math.max(1, ms * 1000)
    this.#counts[Math.min(CLASSES - 1, Math.floor(Math.log2(microseconds) * PER_OCTAVE))] += count
    this.#total += count
  }

  merge(other) {
    for (let at = 0; at < CLASSES; at++) this.#counts[at] += other.#counts[at]
    this.#total += other.#total
    return this
  }

  /** The latency at this quantile, in ms. */
  quantile(share) {
    let left = this.#total * share
    let at = 0
    while (at < CLASSES - 1 && left > this.#counts[at]) left -= this.#counts[at++]
    return 2 ** ((at + 0.5) / PER_OCTAVE) / 1000
  }
}
