import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { lockError } from './errors.ts'
import type { RecordStore, VersionedRecord } from './records.ts'

const ATTEMPTS_MAX = 3

/** Stored JSON of a worker id's record. */
interface Reserved {
  /** Identifies the writer; unique among all holders of this worker id. */
  readonly holder: string
  readonly untilMs: number
}

/** End of the time reserved by earlier holders, in ms since 1970; 0 if there is no record. */
export function reservedUntilMs(record: VersionedRecord | undefined): number {
  return record === undefined ? 0 : (JSON.parse(record.text) as Reserved).untilMs
}

/**
 * The time reservation of one worker id, as its holder updates it. A new holder first rewrites the record, which
 * changes its version and so fences off the previous holder.
 */
export class Reservation {
  readonly #records: RecordStore
  readonly #key: string
  readonly #holder: string
  #version: string | undefined
  #untilMs: number
  /** Lower bound of the stored `untilMs`, since later holders only raise it. A lower value proves data loss. */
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

  /** Takes over the record without changing the reserved time. */
  async take(): Promise<void> {
    await this.#write(this.#untilMs)
  }

  async extend(untilMs: number): Promise<void> {
    await this.#change(untilMs, () => untilMs > this.#untilMs)
  }

  async shorten(untilMs: number): Promise<void> {
    await this.#change(untilMs, () => untilMs < this.#untilMs)
  }

  /** Serializes the writes, because each needs the version returned by the previous one. */
  async #change(untilMs: number, isWanted: () => boolean): Promise<void> {
    const write = async (): Promise<void> => {
      if (isWanted()) await this.#write(untilMs)
    }
    const writing = this.#writing.then(write, write)
    // The caller gets the error; the next write starts afresh.
    this.#writing = writing.catch(() => {})
    await writing
  }

  async #write(untilMs: number): Promise<void> {
    const text = JSON.stringify({ holder: this.#holder, untilMs } satisfies Reserved)
    let cause: unknown
    // A write that shortens the reservation may succeed although its reply is lost.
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

  /** Handles a version conflict, caused either by an own write whose reply was lost or by a new holder. */
  async #reloadVersion(): Promise<void> {
    const found = await this.#records.load(this.#key)
    if (reservedUntilMs(found) < this.#floorMs) {
      const text = `${this.#key} was reserved until ${this.#floorMs}, but the engine now has ${reservedUntilMs(found)}`
      throw lockError('LOCK_RECORD_LOST', text)
    }
    if (found === undefined || (JSON.parse(found.text) as Reserved).holder !== this.#holder)
      throw lockError('LOCK_LOST', `${this.#key}: another process has taken over this worker id`)
    this.#version = found.version
  }
}
