import { randomUUID } from 'node:crypto'
import {
  type Additions,
  agreeOnLayout,
  checkName,
  RecordCounter,
  type RecordStore,
  Reservation,
  reservedUntilMs,
  type SharedCounter,
} from '../../lock/core/index.ts'
import { CloseDeadline, isFenbuError, shownError, sleep } from '../../platform/base/index.ts'
import { idError } from '../core/index.ts'
import type { IdWorld } from '../waiting.ts'
import type { Numbers, Worker, WorkerRequest } from '../worker.ts'
import type { Store } from './store.ts'

/** Initial reservation, in ms. It keeps other processes off the worker id until the holder reserves more. */
const INITIAL_RESERVE_MS = 1_000
/** Delay before all worker ids are tried again, in ms. */
const RESCAN_DELAY_MS = 200

/**
 * Allocates worker ids and counters without locks. The reservation serves as the lease: a worker id is free once its
 * reserved time has passed. A new holder rewrites the record, which fences off the previous one.
 */
export class StoredNumbers implements Numbers {
  readonly closeDeadline: CloseDeadline
  readonly #open: () => Promise<Store>
  readonly #world: IdWorld
  readonly #additions: Additions = new Map()
  readonly #calls = new Set<Promise<unknown>>()
  #openedStore: Store | undefined
  #answers = 0
  #store: Promise<Store> | undefined
  #closing: Promise<void> | undefined
  /** The value serves as its own version: a counter only grows, and a reservation contains its holder. */
  readonly #records: RecordStore = {
    load: async (key) => {
      const text = await this.#request(key, (store) => store.read(key))
      return text === undefined ? undefined : { text, version: text }
    },
    store: async (key, text, version) =>
      (await this.#request(key, (store) => store.swap(key, version, text))) ? text : undefined,
    add: (key, by) => this.#request(key, (store) => store.add(key, by)),
  }

  constructor(open: () => Promise<Store>, world: IdWorld) {
    this.#open = open
    this.#world = world
    this.closeDeadline = new CloseDeadline(
      world.timers,
      () => this.#answers + (this.#openedStore?.answers?.() ?? 0),
    )
  }

  /** Leases a free worker id. The scan starts at a random one, so that concurrent processes rarely collide. */
  async workerNumber(space: string, { count, layout, signal }: WorkerRequest): Promise<Worker> {
    checkName('ids', space)
    await agreeOnLayout(this.#records, space, layout)
    const first = this.#world.draw(count)
    for (let step = 1; ; step++) {
      signal.throwIfAborted()
      const worker = await this.#tryNumber(space, (first + step) % count)
      if (worker) return worker
      if (step % count === 0) await sleep(this.#world.timers, RESCAN_DELAY_MS, signal)
    }
  }

  counter(name: string): SharedCounter {
    return new RecordCounter(this.#records, `counter:${checkName('ids', name)}`, this.#additions)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { closeDeadline } = this
    await closeDeadline.wait(Promise.allSettled(this.#calls))
    // A failure to open has been reported to the call that needed the store.
    const store = await this.#store?.catch(() => undefined)
    await store?.close(closeDeadline.silentMs)
  }

  async #tryNumber(space: string, number: number): Promise<Worker | undefined> {
    const key = `worker:${space}:${number}`
    const found = await this.#records.load(key)
    const [freeFromMs, nowMs] = [reservedUntilMs(found), Math.floor(this.#world.clock.wallMs())]
    if (freeFromMs > nowMs) return undefined
    const reservation = new Reservation(this.#records, key, randomUUID(), found)
    try {
      await reservation.extend(nowMs + INITIAL_RESERVE_MS)
    } catch (error) {
      if (isFenbuError(error, 'LOCK_LOST')) return undefined
      throw error
    }
    return {
      number,
      freeFromMs,
      get reservedUntilMs() {
        return reservation.untilMs
      },
      reserve: (untilMs) => reservation.extend(untilMs),
      giveBack: (untilMs) => reservation.shorten(untilMs),
      async close() {},
    }
  }

  async #request<Result>(key: string, action: (store: Store) => Promise<Result>): Promise<Result> {
    if (this.#closing) throw idError('ID_CLOSED', `${key}: the sources of ids were closed`)
    this.#store ??= this.#open().catch((error: unknown) => {
      this.#store = undefined
      throw error
    })
    const call = this.#store.then((store) => {
      this.#openedStore = store
      return action(store)
    })
    this.#calls.add(call)
    const stopKeepAlive = this.#world.keepAlive()
    try {
      const result = await call
      this.#answers++
      return result
    } catch (cause) {
      throw isFenbuError(cause)
        ? cause
        : idError('ID_SOURCE_FAILED', `${key}: ${shownError(cause)}`, { cause })
    } finally {
      stopKeepAlive()
      this.#calls.delete(call)
    }
  }
}
