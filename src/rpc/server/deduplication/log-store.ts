import { randomBytes } from 'node:crypto'
import {
  type AsyncClosable,
  BackgroundTask,
  type Clock,
  checkKnownOptions,
  FenbuError,
  wholeNumberOption,
} from '../../../platform/base/index.ts'
import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import type { DiskLog, LogStream } from '../../../server/storage/index.ts'
import { type DedupeStatus, type KeyEntry, KeyTable, rpcError } from '../../core/index.ts'
import { nodeRpcWorld, type RpcWorld } from '../../world.ts'
import type { DedupeStore, LocalStore } from './dedupe-store.ts'
import { decodeKeyRecord, encodeKeyRecord, type KeyRecord } from './log-records.ts'

/** Options of `openDedupeLog`. */
export interface DedupeLogOptions {
  /**
   * Time for which keys are kept, in ms. Default 600,000; 1,000 to 86,400,000. Consumers retry a call that may have run
   * only if its timeout is not longer.
   */
  readonly ttlMs?: number
  /** Maximum number of keys. Default 100,000. Above it, calls with new keys fail with `RPC_KEYS_FULL`. */
  readonly maxEntries?: number
  /** Maximum size of keys and results, in bytes, with the same effect. Default 64 MiB; at most 128 MiB. */
  readonly maxBytes?: number
}

export const DEDUPE_LOG_DEFAULTS: Required<DedupeLogOptions> = {
  ttlMs: 600_000,
  maxEntries: 100_000,
  maxBytes: 64 * 1024 * 1024,
}

/**
 * A durable store of idempotency keys. Results are fsynced before they are sent, so they survive a crash or power loss.
 */
export interface DedupeLog extends DedupeStore, AsyncClosable {
  readonly id: string
}

const READ_BYTES: number = 1024 * 1024
/** Number of obsolete records that accumulate before the log is truncated. */
const STALE_RECORDS_MAX = 1024
/** Time after which a truncation is reported as failed, in ms. A write cannot be cancelled, so the next one waits for it. */
const TRUNCATION_TIMEOUT_MS = 30_000
/** Initial and longest backoff after a failed truncation, in ms. */
const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 60_000

/**
 * Opens a durable store of idempotency keys in `folder` on a local disk. Only one process can have it open. Rejects
 * with `STORAGE_…` or `FILE_…`, such as `FILE_LOCKED`. Close it after the server that uses it. The last argument is for
 * simulations.
 *
 * To deduplicate across instances, store the key with the data, in a transaction of `fenbu/transaction`.
 */
export async function openDedupeLog(
  folder: string,
  options: DedupeLogOptions = {},
  { clock }: Pick<RpcWorld, 'clock'> = nodeRpcWorld,
): Promise<DedupeLog> {
  const resolved = resolveDedupeLogOptions(options)
  const { openDiskLog } = await import('../../../server/storage/index.ts')
  const disk = await openDiskLog(folder)
  try {
    const stream = disk.log.stream('idempotency-keys')
    const id = await storeId(stream)
    const store = new LogDedupeStore(clock, disk, stream, id, resolved)
    await store.recover()
    return store
  } catch (error) {
    await disk.close()
    throw error
  }
}

function resolveDedupeLogOptions(options: DedupeLogOptions): Required<DedupeLogOptions> {
  const where = 'openDedupeLog'
  const d = DEDUPE_LOG_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  return {
    ttlMs: wholeNumberOption(where, 'ttlMs', options.ttlMs, d.ttlMs, 1_000, 86_400_000),
    maxEntries: wholeNumberOption(where, 'maxEntries', options.maxEntries, d.maxEntries, 1, 1_000_000),
    maxBytes: wholeNumberOption(where, 'maxBytes', options.maxBytes, d.maxBytes, 4096, 128 * 1024 * 1024),
  }
}

/** Returns the id of the store, which is created with it and never changes. */
async function storeId(stream: LogStream): Promise<string> {
  if (stream.state !== undefined) return Buffer.from(stream.state).toString()
  const id = randomBytes(12).toString('hex')
  await new Promise<void>((resolve, reject) => {
    stream.write({ state: Buffer.from(id) }, (error) => (error ? reject(error) : resolve()))
  })
  return id
}

class LogDedupeStore implements DedupeLog, LocalStore {
  readonly id: string
  readonly ttlMs: number
  readonly maxAnswerBytes: number
  readonly #clock: Clock
  readonly #disk: DiskLog
  readonly #stream: LogStream
  readonly #table: KeyTable
  readonly #limits: Required<DedupeLogOptions>
  /** Log index of each key's first record. Records before the oldest are obsolete. */
  readonly #begunAt = new Map<string, number>()
  /** Log index up to which the next truncation removes the records. */
  #obsoleteIndex = 0
  readonly #truncation = new BackgroundTask(nodeTaskWorld, {
    run: () => this.#stream.truncatePrefix(this.#obsoleteIndex),
    timeoutMs: TRUNCATION_TIMEOUT_MS,
    backoffMs: BACKOFF_MS,
    backoffMsMax: BACKOFF_MS_MAX,
    reporter: new TaskLog('truncation of the log of idempotency keys'),
  })

  constructor(
    clock: Clock,
    disk: DiskLog,
    stream: LogStream,
    id: string,
    limits: Required<DedupeLogOptions>,
  ) {
    this.#clock = clock
    this.id = id
    this.ttlMs = limits.ttlMs
    // The maximum record size, less the header and the longest key.
    this.maxAnswerBytes = Math.min(limits.maxBytes, stream.maxRecordBytes - 0x1_0000)
    this.#disk = disk
    this.#stream = stream
    this.#table = new KeyTable(limits.ttlMs)
    this.#limits = limits
  }

  get status(): DedupeStatus {
    return { keys: this.#table.size, bytes: this.#table.bytes, evicted: 0 }
  }

  async recover(): Promise<void> {
    const last = this.#stream.durableIndex
    for (let at = this.#stream.firstIndex; at <= last; )
      for (const bytes of await this.#stream.read(at, last, READ_BYTES)) {
        const record = decodeKeyRecord(bytes)
        if (record === undefined) throw await newerRecordError(at)
        this.#restore(at++, record)
      }
    this.#expire()
  }

  hasLocally(key: string): boolean {
    this.#expire()
    return this.#table.get(key) !== undefined
  }

  async begin(key: string, digest: string): Promise<KeyEntry | undefined> {
    this.#expire()
    const known = this.#table.get(key)
    if (known !== undefined) return known
    const { maxEntries, maxBytes } = this.#limits
    if (this.#table.size >= maxEntries || this.#table.bytes >= maxBytes)
      throw rpcError(
        'RPC_KEYS_FULL',
        `${this.#table.size} keys with ${this.#table.bytes} bytes are kept; maxEntries is ${maxEntries}, maxBytes ${maxBytes}`,
      )
    const nowMs = this.#clock.wallMs()
    this.#table.begin(key, digest, nowMs)
    try {
      const begun = this.#append({ type: 'begun', key, digest, expiresMs: nowMs + this.ttlMs })
      this.#begunAt.set(key, this.#stream.lastIndex)
      await begun
    } catch (cause) {
      this.#drop(key)
      throw asNotExecuted(cause)
    }
    return undefined
  }

  async answer(key: string, answer: Uint8Array): Promise<void> {
    await this.#append({ type: 'answered', key, answer })
    this.#table.answer(key, answer)
  }

  async forget(key: string): Promise<void> {
    await this.#append({ type: 'forgotten', key })
    this.#drop(key)
  }

  close(): Promise<void> {
    // Closing the log waits for a truncation in flight.
    void this.#truncation.finish()
    return this.#disk.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #append(record: KeyRecord): Promise<void> {
    await this.#stream.append([encodeKeyRecord(record)])
  }

  #restore(index: number, record: KeyRecord): void {
    if (record.type === 'begun') {
      this.#drop(record.key)
      this.#table.restore(record.key, record.digest, record.expiresMs)
      this.#begunAt.set(record.key, index)
    } else if (record.type === 'answered') this.#table.answer(record.key, record.answer)
    else this.#drop(record.key)
  }

  #drop(key: string): void {
    this.#table.delete(key)
    this.#begunAt.delete(key)
  }

  /** Expires keys and truncates the log before the oldest remaining one. */
  #expire(): void {
    this.#table.expire(this.#clock.wallMs())
    for (const key of this.#begunAt.keys()) {
      if (this.#table.get(key) !== undefined) break
      this.#begunAt.delete(key)
    }
    const oldest = this.#table.oldest()
    const first = oldest === undefined ? this.#stream.durableIndex + 1 : this.#begunAt.get(oldest)
    if (first === undefined || first - this.#stream.firstIndex < STALE_RECORDS_MAX) return
    this.#obsoleteIndex = first - 1
    // Calls must not end the backoff after a failure.
    if (this.#truncation.problem === undefined) this.#truncation.wake()
  }
}

async function newerRecordError(index: number): Promise<Error> {
  const { storageError } = await import('../../../server/storage/internal.ts')
  return storageError(
    'STORAGE_VERSION',
    `record ${index} of the log of idempotency keys was written by a newer version`,
  )
}

function asNotExecuted(cause: unknown): unknown {
  if (!(cause instanceof FenbuError)) return cause
  return new FenbuError(cause.code, 'not-executed', cause.message, { cause })
}
