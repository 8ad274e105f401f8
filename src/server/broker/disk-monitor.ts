import { abortable, BackgroundTask, type FenbuError, type World } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'

/** Poll interval while disk space is low, in ms. */
const POLL_MS = 1_000
const POLL_TIMEOUT_MS = 10_000
/** Free space is measured again after the broker has written this fraction of the reserve. */
const POLL_AFTER_RESERVE_SHARE = 1 / 128
/** Hysteresis: a shortage ends when this fraction of the reserve is free in addition. */
const RESUME_RESERVE_SHARE = 1 / 16

/** A measurement that blocks publishers. `reserveBytes` includes what the broker has still to write. */
export interface DiskShortage {
  readonly freeBytes: number
  readonly reserveBytes: number
}

export interface DiskMonitorSetup {
  readonly world: World
  readonly folder: string
  /** Free bytes that the broker must leave to the other users of the log. */
  readonly reserveBytes: number
  /** Bytes that the broker has accepted and may still write, to the log, a page file or a snapshot. */
  pendingBytes(): number
  /** Called after each measurement, with a description while space is low. */
  measured(shortage: string | undefined): void
  failed(error: FenbuError): void
}

/**
 * Watches free disk space for the broker. The log protects its reserve only from its own records, and most of a backlog
 * is in page files. The broker's records cannot simply be refused either: consumers free space by logging acknowledgements.
 */
export class DiskMonitor {
  /** Undefined if the last measurement found enough space. */
  shortage: DiskShortage | undefined
  readonly #setup: DiskMonitorSetup
  readonly #task: BackgroundTask
  #freeBytes = Number.POSITIVE_INFINITY
  /** Since the last measurement began. */
  #writtenBytes = 0
  #polling: Promise<void> | undefined
  #isClosed = false

  constructor(setup: DiskMonitorSetup) {
    this.#setup = setup
    this.#task = new BackgroundTask(setup.world, {
      run: async (signal) => {
        // A disk operation cannot be cancelled. After a timeout, the next run waits for the same one.
        await abortable(this.poll(), signal)
        return this.shortage ? POLL_MS : undefined
      },
      timeoutMs: POLL_TIMEOUT_MS,
      backoffMs: POLL_MS,
      backoffMsMax: POLL_MS,
      reporter: new TaskLog('disk monitor of the broker'),
    })
  }

  /** Whether only the reserve was left at the last measurement. */
  get isAtReserve(): boolean {
    return this.#freeBytes < this.#setup.reserveBytes
  }

  wrote(bytes: number): void {
    this.#writtenBytes += bytes
    if (this.#writtenBytes >= this.#setup.reserveBytes * POLL_AFTER_RESERVE_SHARE) this.#task.wake()
  }

  /** Measures free space now. Never rejects. */
  poll(): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    this.#polling ??= this.#measure()
      .catch(this.#setup.failed)
      .finally(() => {
        this.#polling = undefined
      })
    return this.#polling
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#task.stop()
    await this.#polling
  }

  async #measure(): Promise<void> {
    const { world, folder, reserveBytes, pendingBytes, measured } = this.#setup
    this.#writtenBytes = 0
    this.#freeBytes = await world.files.freeBytes(folder)
    if (this.#isClosed) return
    const marginBytes = this.shortage ? Math.ceil(reserveBytes * RESUME_RESERVE_SHARE) : 0
    const neededBytes = reserveBytes + marginBytes + pendingBytes()
    const freeBytes = this.#freeBytes
    this.shortage = freeBytes < neededBytes ? { freeBytes, reserveBytes: neededBytes } : undefined
    if (!this.shortage) return measured(undefined)
    this.#task.schedule(POLL_MS)
    measured(
      `${world.files.fullPath(folder)} has ${this.#freeBytes} bytes free and needs ${neededBytes} (minFreeBytes or --min-free-bytes)`,
    )
  }
}
