import { setMaxListeners } from 'node:events'
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers/promises'
import { runDetached } from '../../platform/async-context/index.ts'
import { Semaphore } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { type Run, type Write, workflowError } from '../core/index.ts'
import type { BatchResult } from '../store/batches.ts'
import { withDeadline } from '../store/database.ts'
import type { Claim, RunStore } from '../store/run-store.ts'
import { changingColumnsOf, columnsOf, LENGTH_MAX, type RowUpdate, type RunRow } from '../store/table.ts'

/** Most rows of a batch. `LENGTH_MAX` also limits their records. */
const ROWS_MAX = 512
/** Batches in flight, behind which further writes gather. */
const IN_FLIGHT_MAX = 2
/** Time after which a batch no longer counts as in flight, in ms, because its connection may be silent. */
const TURN_MS = 100
/** A batch must end before the start or the poll that waits for it, whose own limit is 30 s. */
const TIMEOUT_MS_MAX = 20_000

interface QueuedWrite extends RowUpdate {
  readonly write: Write
  resolve(isWritten: boolean): void
  reject(error: unknown): void
}

interface QueuedInsert {
  readonly columns: RowUpdate['columns']
  resolve(isNew: boolean | undefined): void
}

interface Queued {
  readonly writes: QueuedWrite[]
  readonly inserts: QueuedInsert[]
  claim?: { readonly claim: Claim; resolve(rows: readonly RunRow[] | undefined): void }
  /** The length of all records. */
  length: number
}

/**
 * Group commit for a worker: the writes that arrive in one iteration of the event loop, or while earlier batches are in flight,
 * share a transaction. No write waits for a timer.
 *
 * The writer decides nothing. A write that it reports as not written, or that fails, is decided by its owner like any other. An
 * insert or a claim only shares a batch, and its caller sends it alone if the result is undefined.
 */
export class RunWriter {
  readonly #store: RunStore
  readonly #timeoutMs: number
  readonly #inFlight = new Semaphore(nodeTimers, IN_FLIGHT_MAX)
  readonly #closed = new AbortController()
  readonly #log = new TaskLog('batch of workflow writes')
  /** Number of failed batches since the last one that has committed. */
  #failures = 0
  /** The batch that takes further rows. */
  #open: Queued | undefined

  /** `timeoutMs` is the time limit of a batch from its first row. */
  constructor(store: RunStore, timeoutMs: number) {
    this.#store = store
    this.#timeoutMs = Math.min(timeoutMs, TIMEOUT_MS_MAX)
    setMaxListeners(0, this.#closed.signal)
  }

  /** For a write without relatives. False if the row is locked, or no longer has the expected stamp. */
  write(write: Write): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const { run, expected } = write
      const columns = changingColumnsOf(run)
      this.#batchFor(columns).writes.push({ write, key: run, columns, expected, resolve, reject })
    })
  }

  /** For a claimed run. False if its id or its mutex is taken. */
  async insert(run: Run): Promise<boolean | undefined> {
    if (this.#store.database.dialect !== 'postgres') return undefined
    const columns = columnsOf(run)
    return new Promise((resolve) => this.#batchFor(columns).inserts.push({ columns, resolve }))
  }

  /** Adds a claim to the writes that are about to be sent. */
  async claim(claim: Claim): Promise<readonly RunRow[] | undefined> {
    const batch = this.#open
    if (batch === undefined || batch.claim || batch.writes.length === 0) return undefined
    return new Promise((resolve) => {
      batch.claim = { claim, resolve }
    })
  }

  /** Fails the queued writes, and aborts those in flight. */
  close(): void {
    this.#closed.abort(workflowError('WORKFLOW_CLOSED', 'the worker was closed'))
  }

  #batchFor({ record }: RowUpdate['columns']): Queued {
    const open = this.#open
    const hasRoom = open && open.writes.length + open.inserts.length < ROWS_MAX && open.length < LENGTH_MAX
    const batch = hasRoom ? open : { writes: [], inserts: [], length: 0 }
    batch.length += record.length
    this.#open = batch
    if (!hasRoom) runDetached(() => void this.#complete(batch))
    return batch
  }

  async #complete(batch: Queued): Promise<void> {
    try {
      const send = (signal: AbortSignal): Promise<void> => this.#sendInTurn(batch, signal)
      await withDeadline('storing a run', send, this.#timeoutMs, this.#closed.signal)
    } catch (error) {
      if (this.#open === batch) this.#open = undefined
      for (const { reject } of batch.writes) reject(error)
      leaveToCallers(batch)
    }
  }

  async #sendInTurn(batch: Queued, signal: AbortSignal): Promise<void> {
    await this.#inFlight.acquire(Number.POSITIVE_INFINITY)

    // On SQLite no replies arrive meanwhile, and an application's tests may have replaced the timers.
    await (this.#store.database.dialect === 'sqlite' ? new Promise(nextTick) : setImmediate())
    if (this.#open === batch) this.#open = undefined

    let hasTurn = true
    const endTurn = (): void => {
      if (hasTurn) this.#inFlight.release()
      hasTurn = false
    }
    const timer = nodeTimers.after(TURN_MS, endTurn)
    try {
      await this.#send(batch, signal)
    } finally {
      timer.cancel()
      endTurn()
    }
  }

  /** After a failure it sends each half by itself, until only the failing rows are left. The stamps make that repeat safe. */
  async #send(batch: Omit<Queued, 'length'>, signal: AbortSignal, isWhole = true): Promise<void> {
    const { writes, inserts, claim } = batch
    signal.throwIfAborted()
    if (writes.length + inserts.length === 1 && !claim) {
      leaveToCallers(batch)
      for (const { write, resolve, reject } of writes)
        await this.#store.replace(write, signal).then(resolve, reject)
      return
    }

    let result: BatchResult
    try {
      const rows = { updates: writes, inserts: inserts.map(({ columns }) => columns) }
      result = await this.#store.commit(rows, claim?.claim, signal)
    } catch (error) {
      if (isWhole) this.#log.failed(error, ++this.#failures)
      leaveToCallers(batch)
      const middle = Math.ceil(writes.length / 2)
      for (const half of [writes.slice(0, middle), writes.slice(middle)])
        if (half.length > 0) await this.#send({ writes: half, inserts: [] }, signal, false)
      return
    }

    this.#failures = 0
    this.#log.recovered()
    claim?.resolve(result.claimed)
    for (const { columns, resolve } of [...writes, ...inserts]) resolve(result.stamps.has(columns.stamp))
  }
}

function leaveToCallers({ inserts, claim }: Omit<Queued, 'length'>): void {
  for (const { resolve } of inserts) resolve(undefined)
  claim?.resolve(undefined)
}
