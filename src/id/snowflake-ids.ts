import { BackgroundTask, isFenbuError, shownError, sleep } from '../platform/base/index.ts'
import { TaskLog } from '../platform/telemetry/index.ts'
import {
  type IdErrorCode,
  type IdFormat,
  idError,
  Snowflake,
  type SnowflakeLayout,
  type SnowflakeParts,
  splitSnowflake,
} from './core/index.ts'
import type { IdsStatus, ReadyIds, TakeOptions } from './ids.ts'
import type { Sealing } from './sealing.ts'
import {
  awaitCleanup,
  BACKGROUND_TIMEOUT_MS,
  type CleanupSetup,
  checkTake,
  type IdWorld,
  taskWorldOf,
  within,
} from './waiting.ts'
import { rewoundError } from './watched-counter.ts'
import type { Worker, Workers } from './worker.ts'

/** Number of extensions within the length of one reservation. */
const EXTENSIONS = 30
/** Least time between two extensions, in ms. */
const EXTEND_MS_MIN = 100
/** Retry interval of `take`, in ms. */
const RETRY_MS = 5

const NO_WORKER = 'the engine does not answer, or every worker id is in use or reserved beyond this clock'

const TRANSIENT: readonly IdErrorCode[] = ['ID_CLOCK_BEHIND', 'ID_RESERVATION_OVER']

export interface SnowflakeSetup<Id> extends CleanupSetup {
  readonly name: string
  readonly layout: SnowflakeLayout
  readonly format: IdFormat<Id>
  readonly sealing: Sealing<Id>
  readonly aheadMsMax: number
  readonly changesWorker: boolean
  readonly world: IdWorld
}

/**
 * The snowflake generator of one process. It holds a worker id and extends its time reservation long before that ends.
 * If extensions fail until the reservation is used up, it throws rather than risk a duplicate.
 */
export class SnowflakeIds<Id> implements ReadyIds<Id> {
  readonly #setup: SnowflakeSetup<Id>
  readonly #workers: Workers
  readonly #core: Snowflake
  /** Makes all changes of the worker id and its reservation, one at a time. */
  readonly #reserving: BackgroundTask
  #worker: Worker
  /** The last change. Even after its deadline, the worker id is not released before it has ended. */
  #changing: Promise<void> | undefined
  #closing: Promise<void> | undefined
  /** True from a request for another worker id until the end of that attempt. */
  #isReplacing = false
  /** Set if the engine has lost a reservation, and may allocate its time again. */
  #rewound: Error | undefined

  private constructor(setup: SnowflakeSetup<Id>, workers: Workers, worker: Worker) {
    this.#setup = setup
    this.#workers = workers
    this.#worker = worker
    this.#core = new Snowflake(setup.layout, timeOf(worker), setup.aheadMsMax)
    const intervalMs = Math.max(EXTEND_MS_MIN, workers.reserveMs / EXTENSIONS)
    this.#reserving = new BackgroundTask(taskWorldOf(setup.world), {
      run: (signal) => (this.#changing = this.#change(signal)),
      timeoutMs: BACKGROUND_TIMEOUT_MS,
      intervalMs,
      gapMs: EXTEND_MS_MIN,
      backoffMs: EXTEND_MS_MIN,
      backoffMsMax: intervalMs,
      reporter: new TaskLog(`reservation of ids ${setup.name}`),
    })
    this.#reserving.schedule(intervalMs)
  }

  /** Acquires a worker id, with the same timeout as `take`. */
  static async open<Id>(
    setup: SnowflakeSetup<Id>,
    workers: Workers,
    options: TakeOptions = {},
  ): Promise<SnowflakeIds<Id>> {
    const { name, world } = setup
    const worker = await within(
      `ids ${name}`,
      options,
      world,
      (end) => takeWorker(workers, world, end),
      () => NO_WORKER,
    )
    return new SnowflakeIds(setup, workers, worker)
  }

  next(): Id {
    if (this.#closing) throw idError('ID_CLOSED', `ids ${this.#setup.name}: closed`)
    if (this.#rewound) throw this.#rewound
    try {
      this.#core.advance(this.#setup.world.clock.wallMs())
    } catch (error) {
      if (this.#setup.changesWorker && isFenbuError(error, 'ID_CLOCK_BEHIND')) this.#replaceSoon()
      // After a suspend or an outage, the next regular extension may be a minute away.
      if (isFenbuError(error, 'ID_RESERVATION_OVER')) this.#reserving.wake()
      throw error
    }
    return this.#setup.format.write(this.#core)
  }

  async take(options: TakeOptions = {}): Promise<Id> {
    const { name, world } = this.#setup
    const what = `ids ${name}`
    checkTake(what, options)
    let lastError: unknown
    const tryNext = (): Id | undefined => {
      try {
        return this.next()
      } catch (error) {
        if (!TRANSIENT.some((code) => isFenbuError(error, code))) throw error
        lastError = error
        return undefined
      }
    }
    const wait = async (end: AbortSignal): Promise<Id> => {
      for (;;) {
        await sleep(world.timers, RETRY_MS, end)
        const id = tryNext()
        if (id !== undefined) return id
      }
    }
    // The timer and signal of a wait cost far more than an id.
    return tryNext() ?? within(what, options, world, wait, () => shownError(lastError))
  }

  /** Decodes the time, worker id and sequence number of an id. */
  inspect(id: Id): SnowflakeParts {
    return splitSnowflake(this.#setup.format.read(id), this.#setup.layout)
  }

  seal(id: Id): string {
    return this.#setup.sealing.seal(id)
  }

  open(sealed: string): Id {
    return this.#setup.sealing.open(sealed)
  }

  get status(): IdsStatus {
    const { worker } = this.#core
    const leftMs = this.#rewound ? 0 : this.#core.leftMs(this.#setup.world.clock.wallMs())
    return { worker, leftMs, problem: this.#rewound ?? (this.#reserving.problem as Error | undefined) }
  }

  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  close(): Promise<void> {
    this.#closing ??= awaitCleanup(
      this.#setup,
      Promise.allSettled([this.#reserving.stop(), this.#changing]).then(() =>
        releaseWorker(this.#worker, this.#core.usedUntilMs),
      ),
    )
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #change(signal: AbortSignal): Promise<void> {
    if (this.#rewound) throw this.#rewound
    const isReplacing = this.#isReplacing
    try {
      await (isReplacing ? this.#replace('follows the clock', signal) : this.#extend(signal))
    } catch (error) {
      if (isFenbuError(error, 'LOCK_RECORD_LOST'))
        this.#rewound = rewoundError(this.#setup.name, error.message)
      throw this.#rewound ?? error
    } finally {
      if (isReplacing) this.#isReplacing = false
    }
  }

  /** Waits for the write also after an abort, because the writes of one reservation must not overlap. */
  async #extend(signal: AbortSignal): Promise<void> {
    try {
      await this.#worker.reserve(Math.floor(this.#setup.world.clock.wallMs()) + this.#workers.reserveMs)
      this.#core.extend(this.#worker.reservedUntilMs)
    } catch (error) {
      // `LOCK_LOST`: another process has the worker id now. The existing reservation stays valid.
      if (!isFenbuError(error, 'LOCK_LOST')) throw error
      await this.#replace('grows', signal)
    }
  }

  #replaceSoon(): void {
    if (this.#isReplacing) return
    this.#isReplacing = true
    this.#reserving.wake()
  }

  async #replace(next: 'grows' | 'follows the clock', signal: AbortSignal): Promise<void> {
    const worker = await takeWorker(this.#workers, this.#setup.world, signal)
    // Read after the await, because ids were issued with the old worker id until now.
    const [former, usedUntilMs] = [this.#worker, this.#core.usedUntilMs]
    if (worker.number === former.number && worker.freeFromMs < former.reservedUntilMs) {
      this.#rewound = rewoundError(this.#setup.name, `time of worker ${worker.number} was given again`)
      await worker.close()
      throw this.#rewound
    }
    this.#worker = worker
    this.#core.change(timeOf(worker), next)
    await releaseWorker(former, usedUntilMs)
  }
}

async function takeWorker(workers: Workers, { clock }: IdWorld, signal: AbortSignal): Promise<Worker> {
  for (;;) {
    const worker = await workers.take(signal)
    try {
      await worker.reserve(Math.floor(clock.wallMs()) + workers.reserveMs)
      signal.throwIfAborted()
      return worker
    } catch (error) {
      await releaseWorker(worker, worker.freeFromMs)
      // `LOCK_LOST`: a process whose clock is ahead has taken over the worker id.
      if (!isFenbuError(error, 'LOCK_LOST')) throw error
    }
  }
}

function timeOf({ number, freeFromMs, reservedUntilMs }: Worker): {
  readonly worker: number
  readonly fromMs: number
  readonly untilMs: number
} {
  return { worker: number, fromMs: freeFromMs, untilMs: reservedUntilMs }
}

/** Releases the unused time and the worker id. If that fails, the reservation simply runs out. */
async function releaseWorker(worker: Worker, usedUntilMs: number): Promise<void> {
  await worker.giveBack(usedUntilMs).catch(() => {})
  await worker.close()
}
