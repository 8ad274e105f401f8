import { assert, isFenbuError } from '../../platform/base/index.ts'
import type { LogStream, StreamWrite } from '../storage/index.ts'

const NO_CAPACITY_CODES: readonly string[] = ['STORAGE_OVERLOADED', 'STORAGE_DISK_FULL', 'STORAGE_LOG_FULL']

interface WaitingWrite {
  readonly write: StreamWrite | (() => StreamWrite)
  readonly bytes: number
  readonly written: () => void
}

/**
 * Writes a replicated log's entries to its stream, in order. The log has already acted on each write, so a write that
 * storage rejects for lack of capacity must not be dropped or overtaken: it stays queued, with all later writes, until
 * `retry` succeeds. The replica bounds the queued bytes.
 */
export class EntryWriter {
  readonly #stream: LogStream
  readonly #failed: (error: unknown) => void
  /** Oldest first. The first `#submitted` have been passed to the stream. */
  readonly #waiting: WaitingWrite[] = []
  #submitted = 0
  /** Number of submitted writes that were rejected. The stream rejects every write that follows a rejected one. */
  #refused = 0
  #bytes = 0
  #isStopped = false
  #idle: (() => void) | undefined

  constructor(stream: LogStream, failed: (error: unknown) => void) {
    this.#stream = stream
    this.#failed = failed
  }

  /** Bytes that are not durable yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** Queues a write. A function is evaluated at submission, for a write that depends on the earlier ones. */
  push(write: StreamWrite | (() => StreamWrite), bytes: number, written: () => void): void {
    this.#bytes += bytes
    this.#waiting.push({ write, bytes, written })
    if (this.#submitted === this.#waiting.length - 1) this.retry()
  }

  /** Submits queued writes until the stream rejects one. */
  retry(): void {
    while (!this.#isStopped && this.#refused === 0 && this.#submitted < this.#waiting.length)
      if (!this.#submit(this.#waiting[this.#submitted]!)) return
  }

  /** Waits for the writes in flight and drops the rejected ones. */
  async close(): Promise<void> {
    this.#isStopped = true
    if (this.#submitted > 0)
      await new Promise<void>((resolve) => {
        this.#idle = resolve
      })
  }

  /** Stops submitting writes. */
  stop(): void {
    this.#isStopped = true
    this.#idle?.()
  }

  #submit({ write }: WaitingWrite): boolean {
    try {
      this.#stream.write(typeof write === 'function' ? write() : write, (error) => this.#ended(error))
    } catch (error) {
      if (!isCapacityError(error)) throw error
      return false
    }
    this.#submitted++
    return true
  }

  #ended(error: unknown): void {
    if (error === undefined) this.#written()
    else if (isCapacityError(error)) this.#refused++
    else this.#failed(error)
    if (this.#refused > 0 && this.#refused === this.#submitted) {
      this.#submitted = 0
      this.#refused = 0
    }
    if (this.#submitted === 0) this.#idle?.()
  }

  #written(): void {
    assert(this.#refused === 0, 'no write succeeds after a rejected one')
    const { bytes, written } = this.#waiting.shift()!
    this.#submitted--
    this.#bytes -= bytes
    written()
  }
}

/** True if a write failed for lack of capacity. It had no effect and may be retried. */
export function isCapacityError(error: unknown): boolean {
  return isFenbuError(error) && NO_CAPACITY_CODES.includes(error.code)
}
