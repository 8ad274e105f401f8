import { randomBytes } from 'node:crypto'
import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { type LocalDatabase, type LocalSession, tableIn, withAdvice } from '../../sql/internal.ts'
import type { RoutedTopic } from '../destinations/destination.ts'
import { chunksOf } from '../store/event-sql.ts'
import type { CheckedEvent } from './event-check.ts'
import { checkMayDelete, insertsOf, type NewEvent } from './event-inserts.ts'
import { withStoreAdvice } from './store-advice.ts'

/** Stores events in the application's transactions. Those of one transaction keep the order of their calls. */
export class EventWriter {
  readonly #database: LocalDatabase
  readonly #idPrefix = randomBytes(12).toString('hex')
  /** By transaction: its last call with a key. The statements of two such calls must not interleave. */
  readonly #lastKeyed = new WeakMap<object, Promise<void>>()
  #events = 0

  constructor(database: LocalDatabase) {
    this.#database = database
  }

  /**
   * Stores the events at once, and deletes them again if an asynchronous check fails. An insert that waited for its check
   * could arrive after a rollback, and would then commit with the next transaction of the connection.
   */
  async write(
    where: string,
    tx: unknown,
    topic: RoutedTopic,
    checked: readonly CheckedEvent[],
  ): Promise<void> {
    const pendings = checked.flatMap(({ pending }) => pending ?? [])
    const checks = Promise.all(pendings)
    // If the insert fails, nothing awaits the checks.
    checks.catch(() => {})
    if (pendings.length > 0) checkMayDelete(this.#database, topic)

    const events = checked.map(({ text, stored }) => ({
      messageId: `${this.#idPrefix}-${++this.#events}/1`,
      text,
      stored,
    }))
    // With a synchronous driver, an `await` would let the caller roll back and begin again before the insert.
    const opened = this.#database.within(where, tx)
    const session = opened instanceof Promise ? await opened : opened
    await this.#storeInOrder(session, tx, topic, events)

    try {
      await checks
    } catch (error) {
      await this.#delete(session, events).catch((cause) => {
        withAdvice(
          error,
          `roll the transaction back, because its row could not be deleted: ${shownError(cause)}`,
        )
      })
      throw error
    }
  }

  #storeInOrder(
    session: LocalSession,
    tx: unknown,
    topic: RoutedTopic,
    events: readonly NewEvent[],
  ): Promise<void> {
    const store = async (): Promise<void> => {
      try {
        for (const [text, values] of insertsOf(this.#database, topic, events))
          await session.query(text, values)
      } catch (error) {
        throw withStoreAdvice(
          error,
          this.#database,
          topic.topic,
          events.map(({ stored }) => stored),
        )
      }
    }

    // A shared connection runs each statement at once, so calls with one statement stay in order.
    const { dialect, sharesConnection } = this.#database.orm
    const last = this.#lastKeyed.get(tx as object)
    const isInOrder = sharesConnection && events.length === 1 && last === undefined
    if (isInOrder || events.every(({ stored }) => stored.key === undefined)) return store()

    // After the end of the transaction, the connection may soon be in another one. On PostgreSQL, any error
    // of a statement fails the transaction.
    const unlessEnded = (error: unknown): Promise<void> =>
      dialect === 'postgres' || isFenbuError(error, 'TX_NOT_IN_TRANSACTION') ? Promise.reject(error) : store()
    const storing = last?.then(store, unlessEnded) ?? store()

    // A pooled client is the same object in its next transaction.
    const forget = (): void => {
      if (this.#lastKeyed.get(tx as object) === storing) this.#lastKeyed.delete(tx as object)
    }
    this.#lastKeyed.set(tx as object, storing)
    storing.then(forget, forget)
    return storing
  }

  async #delete(session: LocalSession, events: readonly NewEvent[]): Promise<void> {
    const table = tableIn(this.#database, 'fenbu_event')
    for (const ids of chunksOf(events.map(({ messageId }) => messageId)))
      await session.query(
        `delete from ${table} where message_id in (${ids.map((_, at) => `$${at + 1}`)})`,
        ids,
      )
  }
}
