import { type FenbuError, isFenbuError, shownError } from '../../platform/base/index.ts'
import type { Connection, ConnectionHandler } from '../../platform/host/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import {
  type DataFrame,
  encodeRecords,
  kvError,
  type Page,
  readDataFrame,
  type ServerReport,
  writeDataFrame,
} from '../../protocols/data-sets/index.ts'
import type { PasswordCheck } from './password-check.ts'

/** Unanswered requests of one connection at which the server stops reading from it. */
const REQUESTS_MAX = 16_384
/** Unsent bytes above which the connection is flushed before the next page, to detect backpressure. */
const FLUSH_BYTES = 64 * 1024

/** The server side of one connection of a data set client. Each request is answered as soon as its result is known. */
export class DataConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #passwords: PasswordCheck
  readonly #execute: (request: DataFrame) => Promise<DataFrame | Page>
  readonly #report: () => ServerReport
  #isGreeted = false
  #hasReported = false
  #waiting = 0
  /** The waiting requests that only poll for changes. A shutdown does not wait for them. */
  readonly #polls = new Set<number>()
  #isDraining = false
  /** Pages that backpressure holds back. They refer to the stored values and are encoded when they are sent. */
  readonly #held: { readonly id: number; readonly page: Page }[] = []

  constructor(
    connection: Connection,
    passwords: PasswordCheck,
    execute: (request: DataFrame) => Promise<DataFrame | Page>,
    report: () => ServerReport,
  ) {
    this.#connection = connection
    this.#passwords = passwords
    this.#execute = execute
    this.#report = report
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    const request = readDataFrame(bytes, start, end)
    if (++this.#waiting === REQUESTS_MAX) this.#connection.pause()
    if (!this.#isGreeted) void this.#greet(request)
    else if (request.type === 'ping') this.#answer({ type: 'ok', id: request.id })
    else void this.#serve(request)
  }

  drain(): void {
    this.#isDraining = true
    this.#endIfDrained()
  }

  writable(): void {
    while (this.#held.length > 0 && this.#canWrite()) {
      const { id, page } = this.#held.shift()!
      const { version, hasMore, records } = page
      this.#answer({ type: 'page', id, version, hasMore: Number(hasMore), records: encodeRecords(records) })
    }
  }

  closed(): void {
    this.#held.length = 0
    this.#passwords.closed(this.#connection)
  }

  async #greet(request: DataFrame): Promise<void> {
    this.#connection.pause()
    try {
      if (request.type !== 'hello') throw kvError('KV_PROTOCOL_VIOLATION', 'the first request must be hello')
      await this.#passwords.check(this.#connection, request.credentials)
    } catch (error) {
      if (request.type === 'hello')
        log('login.refused', {
          protocol: 'kv',
          client: this.#connection.remoteAddress,
          reason: request.credentials === '' ? 'no credentials' : 'invalid credentials',
        })
      this.#fail(request.id, error)
      this.#connection.end()
      return
    }
    this.#isGreeted = true
    this.#connection.established()
    this.#answer({ type: 'ok', id: request.id })
    this.#connection.resume()
  }

  async #serve(request: DataFrame): Promise<void> {
    const { id } = request
    if (request.type === 'changes') this.#polls.add(id)
    try {
      if (this.#isDraining) throw shuttingDown()
      const answer = await this.#execute(request)
      if ('type' in answer) this.#answer(answer)
      else if (!this.#connection.closed) {
        this.#reportOnce()
        this.#held.push({ id, page: answer })
        this.writable()
      }
    } catch (error) {
      this.#fail(id, error)
    }
  }

  /** Waits for the first page, because a new member may accept connections before it knows its cluster. */
  #reportOnce(): void {
    if (this.#hasReported) return
    this.#hasReported = true
    writeDataFrame(this.#connection.writer, { type: 'report', id: 0, json: JSON.stringify(this.#report()) })
  }

  #canWrite(): boolean {
    if (this.#connection.unsentBytes > FLUSH_BYTES) this.#connection.flush()
    return !this.#connection.choked
  }

  #fail(id: number, cause: unknown): void {
    this.#answer(failureFrame(id, cause))
  }

  #answer(frame: DataFrame): void {
    this.#polls.delete(frame.id)
    if (!this.#connection.closed) writeDataFrame(this.#connection.writer, frame)
    if (this.#waiting-- === REQUESTS_MAX) this.#connection.resume()
    this.#endIfDrained()
  }

  /** A write may be on its way. The last frame tells the client that it was not executed, so the client can repeat it. */
  #endIfDrained(): void {
    if (!this.#isDraining || this.#waiting > this.#polls.size || this.#connection.closed) return
    writeDataFrame(this.#connection.writer, failureFrame(0, shuttingDown()))
    this.#connection.end()
  }
}

function shuttingDown(): FenbuError {
  return kvError('KV_UNAVAILABLE', 'the server is shutting down')
}

function failureFrame(id: number, cause: unknown): DataFrame {
  const { code, outcome, message } = isFenbuError(cause) ? cause : kvError('KV_UNKNOWN', shownError(cause))
  return {
    type: 'failed',
    id,
    code: code.startsWith('BYTES_') ? 'KV_PROTOCOL_VIOLATION' : code,
    outcome,
    message,
  }
}
