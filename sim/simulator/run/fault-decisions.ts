/** Background behavior of a link without an active fault. The rates are shares of all messages. */
export interface LinkConditions {
  readonly lost: number
  readonly copied: number
  /** Share of messages that take up to about a hundred times as long, and so are reordered. */
  readonly late: number
  /** Median latency. */
  readonly medianMs: number
}

export const CALM: LinkConditions = { lost: 0, copied: 0, late: 0, medianMs: 0.5 }

/** Default duration of a write. */
export const WRITE_MICROS = 300

/** Returned in place of a duration: the message is lost, or not duplicated. */
export const LOST = -1

/**
 * Decides the latency and loss of each message and write. `nth` distinguishes those on the same link or disk at the
 * same time. Durations are whole microseconds.
 */
export interface FaultDecisions {
  /** Latency of a message, or `LOST`. */
  message(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number
  /** Latency of a duplicate, or `LOST`. Called right after `message`. */
  copy(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number
  /** Duration of a write, with the given median. */
  write(node: number, at: number, nth: number, median: number): number
  /** Length of the prefix of the pending writes that survives a crash. */
  survivors(node: number, at: number, pending: number): number
}

/**
 * Random decisions that depend only on the seed, the link and the time, not on earlier decisions. Removing a fault or
 * an operation from a run therefore changes only its consequences.
 */
export class RandomDecisions implements FaultDecisions {
  readonly #seed: number

  constructor(seed: number) {
    this.#seed = seed
  }

  message(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number {
    const sample = this.#hash(from * 64 + to, at, nth)
    if (sample / 2 ** 32 < conditions.lost) return LOST
    return travelMicros(again(sample, 1), again(sample, 2), conditions)
  }

  copy(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number {
    if (conditions.copied === 0) return LOST
    const sample = this.#hash(from * 64 + to, at, nth + 0x10000)
    if (sample / 2 ** 32 >= conditions.copied) return LOST
    return travelMicros(again(sample, 1), again(sample, 2), conditions)
  }

  write(node: number, at: number, nth: number, median: number): number {
    return spread(this.#hash(node - 64, at, nth), median)
  }

  survivors(node: number, at: number, pending: number): number {
    const sample = this.#hash(node - 128, at, pending)
    // Favor all (a killed process) and none (a power cut), a quarter of the time each.
    const choice = sample & 3
    if (choice < 2) return choice * pending
    return Math.floor((again(sample, 1) / 2 ** 32) * (pending + 1))
  }

  #hash(what: number, at: number, nth: number): number {
    let hash = Math.imul(this.#seed ^ what, 0x85ebca6b)
    hash = Math.imul((hash ^ (hash >>> 13)) + at, 0xc2b2ae35)
    hash = Math.imul((hash ^ (hash >>> 16)) + nth, 0x9e3779b1)
    return again(hash, 0)
  }
}

/** Derives further numbers from one hash (the finalizer of MurmurHash3). */
function again(hash: number, nth: number): number {
  let mixed = (hash + Math.imul(nth, 0x9e3779b9)) | 0
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) >>> 0
}

function travelMicros(sample: number, lateness: number, { late, medianMs }: LinkConditions): number {
  const micros = spread(sample, medianMs * 1000)
  return lateness / 2 ** 32 < late ? micros * (2 + (lateness & 127)) : micros
}

/**
 * A log-logistic duration: half are below `median`, and 1 % above ten times that. It avoids logarithms, whose results
 * may differ between JavaScript engines.
 */
function spread(sample: number, median: number): number {
  const share = (sample + 0.5) / 2 ** 32
  return 1 + Math.floor(Math.min(median * Math.sqrt(share / (1 - share)), median * 100))
}
