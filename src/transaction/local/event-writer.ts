import { randomBytes } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import type { TransactionMarker } from '../../platform/orm/internal.ts'
import { type LocalDatabase, type Statement, txError } from '../../platform/sql/internal.ts'
import { type CheckedEvent, inCallOrder } from '../outbox/event-check.ts'
import type { EventTopic } from '../outbox/event-topic.ts'
import { withStoreAdvice } from '../outbox/store-advice.ts'
import { storeEventStatements } from '../outbox/stored-event.ts'
import { insertsOfEvents, type NewEvent } from '../outbox/stored-events.ts'

/** Stores events in the application's transactions. Those of one transaction keep the order of their calls. */
export class EventWriter {
  readonly #database: LocalDatabase
  readonly #idPrefix = randomBytes(12).toString('hex')
  /** By transaction: its last call with a key. The statements of two such calls must not interleave. */
  readonly #lastKeyed = new WeakMap<object, Promise<void>>()
  /** By transaction: the checks of its last call, while an asynchronous one is pending. */
  readonly #lastChecks = new WeakMap<object, Promise<void>>()
  #events = 0

  constructor(database: LocalDatabase) {
    this.#database = database
  }

  /** Stores the events once all their checks have passed. */
  async write(where: string, tx: unknown, topic: EventTopic, events: readonly CheckedEvent[]): Promise<void> {
    const checks = events.flatMap(({ pending }) => pending ?? [])
    const pending = checks.length > 1 ? Promise.all(checks).then(() => {}) : checks[0]
    const ordered = inCallOrder(this.#lastChecks.get(tx as object), pending)
    const marker = ordered && this.#database.mark(tx, ordered)
    try {
      if (ordered) await keepWhilePending(this.#lastChecks, tx, ordered)
      await this.#store(where, tx, topic, events, marker)
    } finally {
      if (marker?.remove) await marker.remove()
    }
  }

  async #store(
    where: string,
    tx: unknown,
    topic: EventTopic,
    checked: readonly CheckedEvent[],
    marker: TransactionMarker | undefined,
  ): Promise<void> {
    const events = checked.map(({ text, stored }) => ({
      row: { message_id: `${this.#idPrefix}-${++this.#events}/1`, topic: topic.name, event: text },
      stored,
    }))
    const session = await this.#database.within(where, tx)

    // A false condition does not reject `store`, because the events queued behind it may be of the next transaction.
    let hasEnded = false
    const store = async (): Promise<void> => {
      const condition = marker?.condition()
      try {
        for (const [at, [sql, values]] of this.#statementsOf(topic, events, condition).entries()) {
          if (condition === undefined || at > 0) await session.query(sql, values)
          else hasEnded = (await session.query(`${sql} returning 1 as inserted`, values)).length === 0
          if (hasEnded) return
        }
      } catch (error) {
        hasEnded = marker?.isMissing?.(error) === true
        const options = events.map(({ stored }) => stored)
        if (!hasEnded) throw withStoreAdvice(error, this.#database, topic, options)
      }
    }

    // A shared connection runs each statement at once, so calls with one statement stay in order.
    const { dialect, sharesConnection } = this.#database.orm
    const isInOrder = sharesConnection && events.length === 1 && !this.#lastKeyed.has(tx as object)
    if (isInOrder || events.every(({ stored }) => stored?.key === undefined)) await store()
    else {
      // After the end of the transaction, the connection may soon be in another one. On PostgreSQL, any error
      // of a statement fails the transaction.
      const unlessEnded = (error: unknown): Promise<void> =>
        dialect === 'postgres' || isFenbuError(error, 'TX_NOT_IN_TRANSACTION')
          ? Promise.reject(error)
          : store()
      const storing = this.#lastKeyed.get(tx as object)?.then(store, unlessEnded) ?? store()
      await keepWhilePending(this.#lastKeyed, tx, storing)
    }

    if (hasEnded) {
      const reason = `${where}: the transaction has ended during an asynchronous check, so nothing was stored: await this call before the transaction ends`
      throw txError('TX_NOT_IN_TRANSACTION', reason)
    }
  }

  /** Only the first statement has the condition. */
  #statementsOf(
    topic: EventTopic,
    events: readonly NewEvent[],
    condition: string | undefined,
  ): readonly Statement[] {
    const [first] = events
    return first !== undefined && events.length === 1
      ? storeEventStatements(this.#database, topic, first.row, first.stored, condition)
      : insertsOfEvents(this.#database, topic, events, condition)
  }
}

/** Records the last step of a transaction until it settles. A pooled client is the same object in its next one. */
function keepWhilePending(
  last: WeakMap<object, Promise<void>>,
  tx: unknown,
  step: Promise<void>,
): Promise<void> {
  const key = Object(tx)
  const forget = (): void => {
    if (last.get(key) === step) last.delete(key)
  }
  last.set(key, step)
  step.then(forget, forget)
  return step
}
