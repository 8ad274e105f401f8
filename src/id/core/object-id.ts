import { idError } from './errors.ts'
import { hex16, hex32 } from './hex.ts'
import type { RandomWord } from './uuid.ts'

/** Size of the counter space. */
const COUNTERS = 2 ** 24

/**
 * Generates MongoDB ObjectIds: 4 bytes of seconds since 1970, 5 random bytes per process, and a 3-byte counter with a
 * random start. Unlike MongoDB's drivers, it advances to the next second when the counter is exhausted within one.
 */
export class ObjectIds {
  readonly #process: string
  readonly #counters: number
  #counter: number
  #second = 0
  /** Ids generated in the current second. */
  #made = 0

  constructor(random: RandomWord, counters: number = COUNTERS) {
    this.#counters = counters
    this.#process = hex32(random()) + hex16(random()).slice(2)
    this.#counter = random() % counters
  }

  next(nowMs: number): string {
    const second = Math.floor(nowMs / 1000)
    if (second > this.#second) this.#begin(second)
    else if (this.#made === this.#counters) this.#begin(this.#second + 1)
    this.#made++
    this.#counter = (this.#counter + 1) % this.#counters
    return hex32(this.#second) + this.#process + hex32(this.#counter).slice(2)
  }

  #begin(second: number): void {
    this.#second = second
    this.#made = 0
  }
}

export interface ObjectIdParts {
  /** Wall clock, ms since 1970; whole seconds. */
  readonly timeMs: number
  /** Ten hexadecimal digits that ids of one process have in common. */
  readonly process: string
  readonly counter: number
}

/** Fails with `ID_INVALID`. */
export function splitObjectId(id: string): ObjectIdParts {
  if (!/^[0-9a-f]{24}$/i.test(id))
    throw idError(
      'ID_INVALID',
      `${JSON.stringify(String(id).slice(0, 40))} is not an ObjectId: expected 24 hexadecimal digits`,
    )
  return {
    timeMs: Number.parseInt(id.slice(0, 8), 16) * 1000,
    process: id.slice(8, 18),
    counter: Number.parseInt(id.slice(18), 16),
  }
}
