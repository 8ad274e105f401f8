import { assert } from '../../../src/platform/base/index.ts'
import type { ModelDisk } from '../model.ts'
import { type FaultDecisions, WRITE_MICROS } from './fault-decisions.ts'
import { EVENT, type Scheduler } from './scheduler.ts'

/** A write that is not durable yet, and the messages that wait for it. */
export interface Write {
  readonly number: number
  readonly unit: unknown
  readonly held: { readonly to: number; readonly message: { readonly type: string } }[]
}

/** A disk that makes atomic writes durable in order. A crash keeps a prefix of the pending ones. */
export class UnitDisk {
  readonly #scheduler: Scheduler
  readonly #decisions: FaultDecisions
  readonly #node: number
  #pending: Write[] = []
  #lastDone = 0
  #askedAt = -1
  #nth = 0
  #slowUntil = 0
  #slowness = 1
  #fullUntil = 0
  #failsNext = false
  /** Median write duration. */
  medianMicros: number = WRITE_MICROS
  /** Duration of a sync on a disk that is always busy; 0 for an idle disk. */
  syncMicros = 0
  /** The state that survives a crash. */
  durable: ModelDisk
  /** Number of pending writes lost in crashes. */
  lostWrites = 0

  constructor(scheduler: Scheduler, decisions: FaultDecisions, node: number, durable: ModelDisk) {
    this.#scheduler = scheduler
    this.#decisions = decisions
    this.#node = node
    this.durable = durable
  }

  /** False if the write fails. */
  persist(incarnation: number, number: number, unit: unknown): boolean {
    const now = this.#scheduler.nowMicros
    if (this.#failsNext || now < this.#fullUntil) {
      this.#failsNext = false
      return false
    }
    this.#nth = this.#askedAt === now ? this.#nth + 1 : 0
    this.#askedAt = now
    const takes = this.#decisions.write(this.#node, now, this.#nth, this.medianMicros)
    const slowed =
      now < this.#slowUntil ? Math.min(now + takes * this.#slowness, this.#slowUntil + takes) : now + takes
    this.#lastDone = Math.max(this.#lastDone, slowed, this.#endOfNextSync(now))
    const write: Write = { number, unit, held: [] }
    this.#pending.push(write)
    this.#scheduler.add(this.#lastDone, EVENT.written, this.#node, incarnation, number, write)
    return true
  }

  /** Holds a message until a write is durable. Returns false if it already is. */
  hold(number: number, to: number, message: { readonly type: string }): boolean {
    for (let i = this.#pending.length - 1; i >= 0; i--) {
      const write = this.#pending[i]!
      if (write.number !== number) continue
      write.held.push({ to, message })
      return true
    }
    return false
  }

  /** Makes the oldest pending write durable. */
  complete(write: Write): void {
    assert(this.#pending.shift() === write, 'writes complete in their order')
    this.durable.write(write.unit)
  }

  crash(): void {
    const { length } = this.#pending
    if (length === 0) return
    const kept = this.#decisions.survivors(this.#node, this.#scheduler.nowMicros, length)
    for (let i = 0; i < kept; i++) this.durable.write(this.#pending[i]!.unit)
    this.lostWrites += length - kept
    this.#pending = []
    this.#lastDone = 0
  }

  slow(times: number, untilMicros: number): void {
    this.#slowness = times
    this.#slowUntil = untilMicros
  }

  /** Fails every write until `untilMicros`, like a full disk. */
  fill(untilMicros: number): void {
    this.#fullUntil = untilMicros
  }

  failNext(): void {
    this.#failsNext = true
  }

  /** The end of the first sync that starts after `now`. The disks of a run are out of phase. */
  #endOfNextSync(now: number): number {
    const sync = this.syncMicros
    return sync === 0 ? now : now + 2 * sync - ((now + Math.floor(sync * 0.37) * this.#node) % sync)
  }
}
