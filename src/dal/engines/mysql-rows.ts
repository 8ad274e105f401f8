import type { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'

/** A connection of the callback API of `mysql2`, which alone can stream. */
export interface CallbackConnection extends EventEmitter {
  readonly stream: Socket
  query(options: object): EventEmitter
  pause(): void
  resume(): void
}

/**
 * Reads the rows of one query at the pace of its consumer. The driver's own `stream()` never ends after a lost connection,
 * because the driver reports that loss to the connection and not to the query.
 */
export class MysqlRows<Field, Row> {
  /** Complete once `take` has resolved. */
  fields: readonly Field[] = []
  readonly #connection: CallbackConnection
  readonly #size: number
  readonly #rows: Row[] = []
  #hasEnded = false
  #isClosed = false
  #queryError: unknown
  #connectionError: unknown
  #wake = (): void => {}

  /** Sends the query. `size` is the number of rows that are read at a time. */
  constructor(connection: CallbackConnection, options: object, size: number) {
    this.#connection = connection
    this.#size = size

    connection
      .query(options)
      .once('fields', (fields: Field[]) => (this.fields = fields))
      .on('result', (row: Row) => {
        if (this.#isClosed || this.#rows.push(row) <= size) return
        connection.pause()
        this.#wake()
      })
      .on('error', (error) => this.#end(error))
      .on('end', () => this.#end(undefined))
    connection.on('error', this.#onConnectionError)
    connection.stream.on('close', this.#onClose)
  }

  /** True while the server may still be sending, so that the connection can run no other statement. */
  get isRunning(): boolean {
    return !this.#hasEnded
  }

  /** True if `take` has nothing more to return or to throw. */
  get isDone(): boolean {
    return this.#hasEnded && this.#rows.length === 0 && this.#queryError === undefined
  }

  /** The next rows. It reads one more than it returns, so only the first call can return none. */
  async take(): Promise<Row[]> {
    const isReady = (): boolean => this.#hasEnded || this.#rows.length > this.#size

    // The driver first parses what it had received before the pause. That may complete a result whose connection is lost.
    if (!isReady()) this.#connection.resume()
    while (!isReady()) {
      if (this.#connectionError !== undefined) throw this.#connectionError
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }

    if (this.#queryError !== undefined) throw this.#queryError
    return this.#rows.splice(0, this.#size)
  }

  /** Stops watching the connection. Rows that still arrive are discarded, so that a later statement can follow them. */
  close(): void {
    this.#isClosed = true
    if (this.isRunning) this.#connection.resume()
    this.#connection.off('error', this.#onConnectionError)
    this.#connection.stream.off('close', this.#onClose)
  }

  #end(error: unknown): void {
    this.#hasEnded = true
    this.#queryError ??= error
    this.#wake()
  }

  readonly #onConnectionError = (error: unknown): void => {
    this.#connectionError ??= error
    this.#wake()
  }

  /** The driver reports no error for a connection that this process has destroyed, as a coordinator does at its timeout. */
  readonly #onClose = (): void =>
    this.#onConnectionError(Object.assign(new Error('the connection was closed'), { fatal: true }))
}
