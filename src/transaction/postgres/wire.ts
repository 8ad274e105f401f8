import type { PartLimits } from '../database.ts'
import type { ReceiptRow } from '../receipts.ts'
import { limiting } from './beginning.ts'
import { Command } from './command.ts'
import { bytesOf, execute, parse } from './messages.ts'

/** What is used of a client of `pg` beside its queries; cursors and `copy` streams stand on the same connection. */
export interface WiredClient {
  /** Nothing is asked of the server at the moment. */
  readonly readyForQuery?: boolean
  readonly pipeline?: boolean
  /** Of the server, or one that a pooler has made up. */
  readonly processID?: number
  readonly connection?: Connection
  query(command: Command): unknown
}

interface Connection {
  readonly stream: {
    cork(): void
    uncork(): void
    write(bytes: Uint8Array): unknown
    destroy(): unknown
  }
  /** Called with each message of the server. */
  emit(event: string, message?: { readonly text?: string }): boolean
}

/** How the server confirms statements that have changed rows, that may have ended the transaction, or dropped statements. */
const WROTE = /^(?:INSERT 0|UPDATE|DELETE|MERGE) [1-9]/
const ENDED = /^(?:COMMIT|ROLLBACK|PREPARE TRANSACTION)/
const DROPPED = /^(?:DEALLOCATE|DISCARD ALL)/
/** A beginning whose statements the server keeps. */
const BEGIN = bytesOf(execute('fenbu_begin') + execute('fenbu_limit'))

const wires = new WeakMap<Connection, Wire>()

/**
 * Listens to what the server says on a connection, so that it need not be asked; and sends the beginning of a transaction in
 * one packet with its first statement, and its receipt with the last (ADR 110, 134).
 */
export class Wire {
  readonly #client: WiredClient
  readonly #stream: Connection['stream']
  /** Statements of ours that are not confirmed yet. The driver did not send them, and must not hear of them. */
  #unconfirmed = 0
  /** Whether it leads to one process of the server for good, which can keep statements. Undefined until that was asked. */
  #isDirect: boolean | undefined
  /** The statements that it keeps, by name. */
  readonly #kept = new Map<string, string>()
  /** `unclear`: something has failed or was rolled back, if only to a savepoint. Then the server has to be asked. */
  #state: 'begun' | 'written' | 'prepared' | 'unclear' = 'unclear'

  private constructor(client: WiredClient, connection: Connection) {
    this.#client = client
    this.#stream = connection.stream
    const emit = connection.emit.bind(connection)
    connection.emit = (event, message) => this.#takes(event, message) || emit(event, message)
  }

  /** Undefined if the client shows no connection, as that of `pg-native`, or if answers to others may come first. */
  static of(client: WiredClient): Wire | undefined {
    const { connection, readyForQuery, pipeline } = client
    if (typeof connection?.stream?.cork !== 'function' || !readyForQuery || pipeline) return undefined
    if (!wires.has(connection)) wires.set(connection, new Wire(client, connection))
    return wires.get(connection)
  }

  /** The transaction that was begun is open and sound, has changed rows, and has no statement under way. */
  get hasWritten(): boolean {
    return this.#state === 'written' && this.#client.readyForQuery === true
  }

  /** That very transaction was prepared. */
  get isPrepared(): boolean {
    return this.#state === 'prepared'
  }

  begin(limits: PartLimits): void {
    this.#state = 'begun'
    this.#stream.cork()
    this.#stream.write(this.#beginning(limiting(limits)))
    process.nextTick(() => this.#stream.uncork())
  }

  /** A statement without rows. With a receipt, which goes before it in the same packet, only if it `hasWritten`. */
  command(text: string, receipt: ReceiptRow | undefined, answered: (error?: unknown) => void): void {
    const before = receipt ? this.#statement('fenbu_receipt', receipt.text, receipt.values) : ''
    this.#client.query(new Command(text, before, answered))
  }

  #beginning(limit: string): Uint8Array {
    if (this.#kept.get('fenbu_limit') === limit) {
      this.#unconfirmed += 2
      return BEGIN
    }
    const messages = this.#statement('fenbu_begin', 'begin') + this.#statement('fenbu_limit', limit)
    if (this.#isDirect !== undefined) return bytesOf(messages)
    this.#isDirect = false
    return bytesOf(
      messages + this.#statement('', `select where pg_backend_pid() = ${this.#client.processID ?? 0}`),
    )
  }

  /** Without a Sync: the server answers with the next statement, and skips that if this one fails (protocol §55.2.4). */
  #statement(name: string, text: string, values?: readonly string[]): string {
    this.#unconfirmed++
    if (!this.#isDirect) return parse('', text) + execute('', values)
    if (this.#kept.get(name) === text) return execute(name, values)
    this.#kept.set(name, text)
    return parse(name, text) + execute(name, values)
  }

  #takes(event: string, message?: { readonly text?: string }): boolean {
    if (event === 'errorMessage') {
      this.#state = 'unclear'
      // There may be no transaction, and statements that wait in the driver would each commit by themselves.
      if (this.#unconfirmed > 0) this.#stream.destroy()
    } else if (this.#unconfirmed > 0) return this.#takesOfOurs(event)
    else if (event === 'commandComplete') this.#confirmed(message!.text!)
    return false
  }

  #takesOfOurs(event: string): boolean {
    if (event === 'commandComplete') this.#unconfirmed--
    else if (event === 'dataRow') this.#isDirect = true
    else return event === 'bindComplete' || event === 'parseComplete' || event === 'closeComplete'
    return true
  }

  #confirmed(tag: string): void {
    if (this.#state === 'begun' && WROTE.test(tag)) this.#state = 'written'
    else if (this.#state === 'written' && tag === 'PREPARE TRANSACTION') this.#state = 'prepared'
    else if (ENDED.test(tag)) this.#state = 'unclear'
    else if (DROPPED.test(tag)) this.#kept.clear()
  }
}
