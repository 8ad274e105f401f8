import type { FenbuError } from '../../../../platform/base/index.ts'
import { ByteWriter } from '../../../../platform/bytes/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import { SHARED_BYTES_MIN } from '../backlog/sharing.ts'
import { messageBytes } from '../message.ts'
import type { Queue } from '../queue/queue.ts'
import { REMOVAL, type Removal } from '../queue/queue-context.ts'
import { COMMAND } from './commands.ts'

/** The broker's interface to its replicated log. */
export interface EntryLog {
  /** Maximum size of an entry. */
  readonly maxEntryBytes: number
  /** Total size of the proposed entries that are not durable yet. */
  readonly waitingBytes: number
  /**
   * Proposes an entry, which must not be modified afterwards. `ended` is called once, later, without an error if the
   * entry was applied. Entries are applied in the order of the calls.
   */
  propose(entry: Uint8Array, ended: (error?: FenbuError) => void): void
}

/** Called when a batch completes, with its number and with an error if it was not applied. */
export type BatchListener = (batch: number, error: FenbuError | undefined) => void

/** A batch is flushed before a command would grow it beyond this size. A larger message forms a batch of its own. */
const BATCH_BYTES_MAX = 512 * 1024
/** Upper bound on the size of a command, excluding names, tables and messages. */
const COMMAND_BYTES_MAX = 64
const ID_BYTES_MAX = 8

/**
 * Batches the changes that one tick makes to durable queues, exchanges and bindings into one log entry (group commit).
 * The changes take effect when the entry is applied.
 */
export class Journal {
  readonly #log: EntryLog
  readonly #batchEnded: () => void
  readonly #writer = new ByteWriter()
  /** Number of the open batch. Earlier batches are in flight or complete. */
  #batch = 1
  #ended = 0
  /** The last batch that must be applied before a client reads a queue. */
  #visible = 0
  #listeners: BatchListener[] = []
  /** The last batch that changes the topology. */
  #changing = 0
  readonly #barriers: { readonly batch: number; readonly passed: () => void }[] = []
  /** A pending range of settled messages, which the next settle may extend. */
  #settled: { queue: Queue; level: number; first: number; count: number; why: Removal } | undefined
  /**
   * Memory for the extra copies of messages that go to several queues: in the open batch, and in the batches in flight.
   */
  #copyBytes = 0
  #proposedCopyBytes = 0

  #isAtomic = false
  /** False while the open batch holds only acknowledgements that nobody waits for. */
  #isUrgent = false

  /** `ended` is called after each batch, after its listeners. */
  constructor(log: EntryLog, ended: () => void) {
    this.#log = log
    this.#batchEnded = ended
  }

  get batch(): number {
    return this.#batch
  }

  /** True if the open batch is not empty, but may wait for a later change and share its fsync. */
  get mayWait(): boolean {
    return !this.#isUrgent && (this.#settled !== undefined || this.#writer.length > 0)
  }

  /** True if every change has been applied. */
  get isIdle(): boolean {
    return this.#ended === this.#batch - 1 && this.#settled === undefined && this.#writer.length === 0
  }

  /** Keeps the acknowledgements in the open batch from waiting. Returns false if none was. */
  expedite(): boolean {
    if (!this.mayWait) return false
    this.#isUrgent = true
    return true
  }

  /** Bytes that wait for the disk. A message counts once for each copy that it will have in memory. */
  get waitingBytes(): number {
    return this.#log.waitingBytes + this.#writer.length + this.#copyBytes + this.#proposedCopyBytes
  }

  /** Logs the message at `start` for the queues. A message larger than an entry is split into parts. */
  publish(queues: readonly Queue[], bytes: Uint8Array, start: number): void {
    const end = start + messageBytes(bytes, start)
    const limitBytes = this.#log.maxEntryBytes - COMMAND_BYTES_MAX
    const idBytes = queues.length * ID_BYTES_MAX
    if (end - start + idBytes <= limitBytes) {
      this.#queues(this.#command(COMMAND.PUBLISH, end - start + idBytes), queues)
      this.#writer.range(bytes, start, end)
    } else {
      for (let at = start; at < end; at += limitBytes) this.#part(bytes, at, Math.min(end, at + limitBytes))
      this.#queues(this.#command(COMMAND.PUBLISH_PARTS, idBytes), queues)
    }
    if (end - start < SHARED_BYTES_MIN) this.#copyBytes += (end - start) * (queues.length - 1)
    for (const queue of queues) queue.capacity.reserve(bytes, start)
    this.#visible = this.#batch
  }

  settle(queue: Queue, level: number, first: number, count: number, why: Removal): void {
    const open = this.#settled
    if (
      open !== undefined &&
      open.queue === queue &&
      open.first + open.count === first &&
      open.level === level &&
      open.why === why
    ) {
      open.count += count
      return
    }
    this.#closeSettled()
    this.#settled = { queue, level, first, count, why }
    if (why !== 'acknowledged') this.#isUrgent = true
  }

  requeued(queue: Queue, level: number, sequence: number, times: number): void {
    const writer = this.#command(COMMAND.REQUEUED)
    writer.varint(queue.id)
    writer.uint8(level)
    writer.varint(sequence)
    writer.varint(times)
  }

  /** Logs that no message from sequence number `first` on was delivered. */
  undelivered(queue: Queue, level: number, first: number): void {
    const writer = this.#command(COMMAND.UNDELIVERED)
    writer.varint(queue.id)
    writer.uint8(level)
    writer.varint(first)
  }

  /** Logs any other command with its encoded fields. */
  change(type: number, fields: Uint8Array, ended: BatchListener): void {
    this.#command(type, fields.length).bytes(fields)
    this.#visible = this.#batch
    this.#changing = this.#batch
    this.listen(ended)
  }

  /** Calls `ended` when the open batch completes. */
  listen(ended: BatchListener): void {
    this.#listeners.push(ended)
    this.#isUrgent = true
  }

  /**
   * Puts all commands of `write` into one entry, which makes them atomic. Only dead letters, whose size `bytes` cannot
   * predict, may spill into further entries. Calls `ended` like `whenWritten`, and throws like `checkAtomic`.
   */
  atomically(bytes: number, write: () => void, ended: (error?: FenbuError) => void): void {
    this.checkAtomic(bytes)
    if (this.#writer.length + bytes + COMMAND_BYTES_MAX > this.#log.maxEntryBytes) this.flush()
    this.#isAtomic = true
    try {
      write()
      this.#closeSettled()
    } finally {
      this.#isAtomic = false
    }
    this.whenWritten(ended)
  }

  /** Throws `MQ_PRECONDITION_FAILED` if `bytes` do not fit into one entry. */
  checkAtomic(bytes: number): void {
    const limitBytes = this.#log.maxEntryBytes - COMMAND_BYTES_MAX
    if (bytes > limitBytes)
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `a transaction of ${bytes} bytes exceeds the limit of ${limitBytes}; commit more often`,
      )
  }

  /** Calls `ended` when the open batch completes, or immediately if it is empty. */
  whenWritten(ended: (error?: FenbuError) => void): void {
    this.#closeSettled()
    if (this.#writer.length === 0) ended()
    else this.listen((_batch, error) => ended(error))
  }

  /**
   * Calls `passed`, possibly synchronously, once all earlier publishes are applied and no topology change is in flight.
   * This keeps two clients that declare the same name from both finding it free.
   */
  barrier(passed: () => void): void {
    this.#barriers.push({ batch: this.#visible, passed })
    this.#passBarriers()
  }

  /** Proposes the open batch. */
  flush(): void {
    this.#closeSettled()
    if (this.#writer.length === 0) return
    const batch = this.#batch++
    this.#isUrgent = false
    const listeners = this.#listeners
    this.#listeners = []
    const entry = this.#writer.copyAndReset()
    const copyBytes = this.#copyBytes
    this.#copyBytes = 0
    this.#proposedCopyBytes += copyBytes
    this.#log.propose(entry, (error) => {
      this.#proposedCopyBytes -= copyBytes
      this.#ended = batch
      for (const listener of listeners) listener(batch, error)
      this.#passBarriers()
      this.#batchEnded()
    })
  }

  /** Releases barriers in FIFO order. A released caller may start a topology change, which blocks the rest again. */
  #passBarriers(): void {
    while (
      this.#changing <= this.#ended &&
      (this.#barriers[0]?.batch ?? Number.POSITIVE_INFINITY) <= this.#ended
    )
      this.#barriers.shift()!.passed()
  }

  #queues(writer: ByteWriter, queues: readonly Queue[]): void {
    writer.varint(queues.length)
    for (const queue of queues) writer.varint(queue.id)
  }

  #part(bytes: Uint8Array, start: number, end: number): void {
    const writer = this.#command(COMMAND.PART, end - start)
    writer.varint(end - start)
    writer.range(bytes, start, end)
  }

  #command(type: number, bytes = 0): ByteWriter {
    this.#closeSettled()
    this.#flushIfFull(bytes)
    this.#isUrgent = true
    this.#writer.uint8(type)
    return this.#writer
  }

  #flushIfFull(bytes: number): void {
    const length = this.#writer.length + bytes + COMMAND_BYTES_MAX
    if (length > this.#log.maxEntryBytes || (length > BATCH_BYTES_MAX && !this.#isAtomic)) this.flush()
  }

  #closeSettled(): void {
    const settled = this.#settled
    if (settled === undefined) return
    this.#settled = undefined
    this.#flushIfFull(0)
    if (settled.why !== 'acknowledged') this.#isUrgent = true
    const writer = this.#writer
    writer.uint8(COMMAND.SETTLE)
    writer.varint(settled.queue.id)
    writer.uint8(settled.level)
    writer.varint(settled.first)
    writer.varint(settled.count)
    writer.uint8(REMOVAL[settled.why])
  }
}
