import { isFenbuError, shownError, wholeNumberOption } from '../../base/index.ts'
import { lockError } from './errors.ts'
import type { RecordStore, VersionedRecord } from './records.ts'

/** A whole number that all processes share, that only grows, and that no crash takes back. */
export interface SharedCounter {
  /**
   * Adds `by` and gives the sum: the numbers from the last sum of anybody, excluded, to this one are the caller's alone.
   * Numbers are lost, never given twice, where a reply is. Fails with `LOCK_UNREACHABLE`; it can be asked again.
   */
  add(by: number): Promise<number>
}

interface Addition {
  readonly by: number
  resolve(sum: number): void
  reject(error: unknown): void
}

/** For each key that this process is writing, what waits for the next write. */
export type Additions = Map<string, Addition[]>

/** Each attempt begins with what somebody else has written. */
const ATTEMPTS_MAX = 100
const FAILURES_MAX = 3

/**
 * One record, changed by compare-and-set: one round trip for whoever was the last to change it. A process has one write
 * under way, so that it does not compete with itself; what comes meanwhile goes into the next one together.
 */
export class RecordCounter implements SharedCounter {
  readonly #records: RecordStore
  readonly #key: string
  readonly #additions: Additions
  #known: VersionedRecord | undefined

  constructor(records: RecordStore, key: string, additions: Additions) {
    this.#records = records
    this.#key = key
    this.#additions = additions
  }

  async add(by: number): Promise<number> {
    wholeNumberOption(this.#key, 'by', by ?? 0, 1, 1)
    return await new Promise((resolve, reject) => {
      const waiting = this.#additions.get(this.#key)
      if (waiting) waiting.push({ by, resolve, reject })
      else void this.#writeAll([{ by, resolve, reject }])
    })
  }

  /** Never rejects: those who wait are told. */
  async #writeAll(waiting: Addition[]): Promise<void> {
    this.#additions.set(this.#key, waiting)
    while (waiting.length > 0) {
      const batch = waiting.splice(0)
      const total = batch.reduce((sum, { by }) => sum + by, 0)
      try {
        let sum = (await this.#write(total)) - total
        for (const { by, resolve } of batch) {
          sum += by
          resolve(sum)
        }
      } catch (error) {
        for (const { reject } of batch) reject(error)
      }
    }
    this.#additions.delete(this.#key)
  }

  async #write(by: number): Promise<number> {
    let failures = 0
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      try {
        const sum = await this.#try(by)
        if (sum !== undefined) return sum
      } catch (cause) {
        if (isFenbuError(cause, 'LOCK_NOT_FENCED')) throw cause
        // Whether it was written or not: what is there now is the next beginning.
        this.#known = undefined
        if (isFenbuError(cause, 'LOCK_CLOSED') || ++failures === FAILURES_MAX)
          throw lockError(
            'LOCK_UNREACHABLE',
            `${this.#key}: the sum was not confirmed: ${shownError(cause)}`,
            { cause },
          )
      }
    }
    throw lockError('LOCK_UNREACHABLE', `${this.#key}: others were quicker ${ATTEMPTS_MAX} times`)
  }

  async #try(by: number): Promise<number | undefined> {
    const found = this.#known ?? (await this.#records.load(this.#key))
    const sum = Number(found?.text ?? 0) + by
    wholeNumberOption(this.#key, 'the sum', sum, 0, 1)
    const version = await this.#records.store(this.#key, String(sum), found?.version)
    this.#known = version === undefined ? undefined : { text: String(sum), version }
    return version === undefined ? undefined : sum
  }
}
