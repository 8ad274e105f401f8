import { isFenbuError, shownError } from '../../base/index.ts'
import { lockError } from './errors.ts'
import type { RecordStore, VersionedRecord } from './records.ts'

const ATTEMPTS_MAX = 3

/** What the record of a worker number says. */
interface Reserved {
  /** Who wrote it: a name that no other holder of the number has had. */
  readonly holder: string
  readonly untilMs: number
}

/** The part of the record that a new holder needs. */
export function reservedUntilMs(record: VersionedRecord | undefined): number {
  return record === undefined ? 0 : (JSON.parse(record.text) as Reserved).untilMs
}

/**
 * The record of one worker number, as its holder writes it. Whoever takes the number over writes it first, and from
 * then on the former holder cannot: it does not know the version.
 */
export class Reservation {
  readonly #records: RecordStore
  readonly #key: string
  readonly #holder: string
  #version: string | undefined
  #untilMs: number
  /** The record never says less, whoever writes it: successors begin where this holder has ended. */
  #floorMs = 0
  #writing: Promise<void> = Promise.resolve()

  constructor(records: RecordStore, key: string, holder: string, found: VersionedRecord | undefined) {
    this.#records = records
    this.#key = key
    this.#holder = holder
    this.#version = found?.version
    this.#untilMs = reservedUntilMs(found)
  }

  get untilMs(): number {
    return this.#untilMs
  }

  /** Makes the record this holder's, with what it says. */
  async take(): Promise<void> {
    await this.#write(this.#untilMs)
  }

  async extend(untilMs: number): Promise<void> {
    await this.#change(untilMs, () => untilMs > this.#untilMs)
  }

  async shorten(untilMs: number): Promise<void> {
    await this.#change(untilMs, () => untilMs < this.#untilMs)
  }

  /** One after the other: each needs the version of the one before. */
  async #change(untilMs: number, isWanted: () => boolean): Promise<void> {
    const write = async (): Promise<void> => {
      if (isWanted()) await this.#write(untilMs)
    }
    const writing = this.#writing.then(write, write)
    // Whoever asked hears of a failure; the next one tries anew.
    this.#writing = writing.catch(() => {})
    await writing
  }

  async #write(untilMs: number): Promise<void> {
    const text = JSON.stringify({ holder: this.#holder, untilMs } satisfies Reserved)
    let cause: unknown
    // Time may be given back though no reply says so.
    this.#floorMs = Math.min(this.#floorMs, untilMs)
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      try {
        const version = await this.#records.store(this.#key, text, this.#version)
        if (version === undefined) await this.#reloadVersion()
        else {
          this.#version = version
          this.#untilMs = untilMs
          this.#floorMs = untilMs
          return
        }
      } catch (error) {
        if (isFenbuError(error, 'LOCK_LOST') || isFenbuError(error, 'LOCK_RECORD_LOST')) throw error
        cause = error
      }
    }
    throw lockError(
      'LOCK_UNREACHABLE',
      `${this.#key}: the reservation was not confirmed: ${shownError(cause)}`,
      { cause },
    )
  }

  /** Somebody has written the record: this holder, by an attempt whose reply was lost, or its successor. */
  async #reloadVersion(): Promise<void> {
    const found = await this.#records.load(this.#key)
    if (reservedUntilMs(found) < this.#floorMs) {
      const text = `${this.#key} was reserved until ${this.#floorMs}, and the engine now says ${reservedUntilMs(found)}`
      throw lockError('LOCK_RECORD_LOST', text)
    }
    if (found === undefined || (JSON.parse(found.text) as Reserved).holder !== this.#holder)
      throw lockError('LOCK_LOST', `${this.#key}: somebody else has this worker number now`)
    this.#version = found.version
  }
}
