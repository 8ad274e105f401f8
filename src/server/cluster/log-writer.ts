import type { LogWrite } from '../../protocols/consensus/index.ts'
import type { LogStream, StreamWrite, WriteAheadLog } from '../storage/index.ts'
import { encodeEntry } from './entry-codec.ts'
import { EntryWriter } from './entry-writer.ts'

/** The stream that holds the journal of the group `name`. It stays empty unless the group's protocol writes one. */
export function journalOf(wal: WriteAheadLog, name: string): LogStream {
  return wal.stream(`${name} journal`, 'consensus')
}

interface PendingWrite {
  /** Number of streams in which the write is not durable yet. */
  parts: number
  readonly written: () => void
}

/**
 * Writes a replicated log's changes to its two streams, the entries and the journal, and reports the writes as durable
 * in the order in which they were started.
 */
export class LogWriter {
  readonly #entries: EntryWriter
  readonly #journal: EntryWriter
  /** Oldest first. */
  readonly #pending: PendingWrite[] = []

  constructor(entries: LogStream, journal: LogStream, failed: (error: unknown) => void) {
    this.#entries = new EntryWriter(entries, failed)
    this.#journal = new EntryWriter(journal, failed)
  }

  /** Bytes that are not durable yet. */
  get bytes(): number {
    return this.#entries.bytes + this.#journal.bytes
  }

  persist({ hardState, truncateAfter, entries, journal }: LogWrite, written: () => void): void {
    // A write has a part in each stream that it changes, and is durable when all its parts are. One that changes neither
    // goes to the stream of entries, so that it is still reported.
    const changesLog =
      !journal || hardState !== undefined || truncateAfter !== undefined || entries.length > 0
    const parts = journal && changesLog ? 2 : 1
    const partWritten = this.#start(parts, written)

    if (changesLog) {
      const records = entries.map(encodeEntry)
      const write = {
        ...(hardState && { state: hardState }),
        ...(truncateAfter !== undefined && { truncateAfter }),
        ...(records.length > 0 && { records }),
      }
      this.#entries.push(write, bytesOf(records) + (hardState?.length ?? 0), partWritten)
    }
    if (journal) this.#journal.push(journal, bytesOf(journal.records), partWritten)
  }

  /** Queues a write of the host to the stream of entries. `write` is evaluated at submission. */
  push(write: () => StreamWrite, bytes: number, written: () => void): void {
    this.#entries.push(write, bytes, this.#start(1, written))
  }

  /** Submits the writes that storage has rejected for lack of capacity. */
  retry(): void {
    this.#entries.retry()
    this.#journal.retry()
  }

  /** Waits for the writes in flight and drops the rejected ones. */
  async close(): Promise<void> {
    await Promise.all([this.#entries.close(), this.#journal.close()])
  }

  /** Stops submitting writes. */
  stop(): void {
    this.#entries.stop()
    this.#journal.stop()
  }

  /** Returns the callback for each durable part of a new write. */
  #start(parts: number, written: () => void): () => void {
    const write = { parts, written }
    this.#pending.push(write)
    return () => {
      write.parts--
      while (this.#pending[0]?.parts === 0) this.#pending.shift()!.written()
    }
  }
}

function bytesOf(records: readonly Uint8Array[]): number {
  return records.reduce((sum, record) => sum + record.length, 0)
}
