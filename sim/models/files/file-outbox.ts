import { andThen, Relay, type RelayHost, type Waiter } from '../../../src/transaction/core/index.ts'
import { BROKER } from './files-types.ts'
import type { Lifetime } from './lifetime.ts'
import type { OpenFile } from './open-file.ts'
import { type OutboxRow, withOutbox } from './tables.ts'

/** As in production, the work lease may expire while its events are being sent. */
const LEASE_MS = 80
const SEND_MS = 100
const POSTPONED_MS = 30
/** Poll interval for events abandoned by other processes. */
const POLL_MS = 200

/** The outbox table and the broker, as seen by one process's production relay. */
export class FileOutbox implements RelayHost<number> {
  readonly batchSize = 6
  readonly relay: Relay<number> = new Relay(this)
  readonly #lifetime: Lifetime
  readonly #file: OpenFile
  readonly #unconfirmed = new Map<number, Waiter>()
  #sentMs = 0
  #polledMs = 0

  constructor(lifetime: Lifetime, file: OpenFile) {
    this.#lifetime = lifetime
    this.#file = file
  }

  tick(): void {
    const nowMs = this.#nowMs
    if (this.#unconfirmed.size > 0 && nowMs - this.#sentMs >= SEND_MS) {
      const waiters = [...this.#unconfirmed.values()]
      this.#unconfirmed.clear()
      for (const waiter of waiters) waiter.reject('no answer')
    }
    if (nowMs - this.#polledMs < POLL_MS) return
    this.#polledMs = nowMs
    this.relay.wake()
  }

  confirmed(id: number): void {
    const waiter = this.#unconfirmed.get(id)
    this.#unconfirmed.delete(id)
    waiter?.resolve()
  }

  leaseDue(waiter: Waiter<readonly number[]>): void {
    let taken: number[] = []
    const claim = (rows: readonly OutboxRow[]): readonly OutboxRow[] => {
      const nowMs = this.#nowMs
      taken = []
      for (const { id, dueMs } of rows) if (dueMs <= nowMs && taken.push(id) === this.batchSize) break
      return taken.length === 0 ? rows : dueAt(rows, taken, nowMs + LEASE_MS)
    }
    this.#change(
      claim,
      andThen(waiter, () => waiter.resolve(taken)),
    )
  }

  publish(id: number, waiter: Waiter): void {
    this.#unconfirmed.set(id, waiter)
    this.#sentMs = this.#nowMs
    if (this.#lifetime.reaches()) this.#lifetime.machine.host.send(BROKER, { type: 'publish', id })
  }

  remove(ids: readonly number[], waiter: Waiter): void {
    if (ids.length === this.batchSize) this.#lifetime.saw('full batch')
    this.#change((rows) => rows.filter(({ id }) => !ids.includes(id)), waiter)
  }

  postpone(ids: readonly number[], waiter: Waiter): void {
    this.#lifetime.saw('event postponed')
    this.#change((rows) => dueAt(rows, ids, this.#nowMs + POSTPONED_MS), waiter)
  }

  get #nowMs(): number {
    return this.#lifetime.machine.host.monotonicMs
  }

  #change(change: (rows: readonly OutboxRow[]) => readonly OutboxRow[], waiter: Waiter): void {
    const statement = () =>
      this.#file.update((tables) => {
        const rows = change(tables.outbox)
        return rows === tables.outbox ? tables : withOutbox(tables, rows)
      })
    this.#file.participant.change(statement, waiter)
  }
}

function dueAt(rows: readonly OutboxRow[], ids: readonly number[], dueMs: number): readonly OutboxRow[] {
  return rows.map((row) => (ids.includes(row.id) ? { id: row.id, dueMs } : row))
}
