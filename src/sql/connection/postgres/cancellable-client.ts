import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { withTimeout } from '../../../platform/base/index.ts'
import { peerTimers } from '../../../platform/host/index.ts'
import type { OwnedSockets } from '../owned-sockets.ts'
import { isPgQueryTimeout } from '../sql-errors.ts'
import { hasNoSynchronousStandby } from './standby-check.ts'

/** PostgreSQL manual, "Message Formats", CancelRequest. */
const CANCEL_REQUEST_CODE = 80_877_102
/** Time that the server gets to process a CancelRequest, in ms. */
const REQUEST_TIMEOUT_MS = 1_000
/** The server ignores a CancelRequest that arrives before or between the messages of a statement, so it is repeated. */
const REQUESTS_MAX = 3
const REPEAT_DELAY_MS = 100

// biome-ignore lint/suspicious/noExplicitAny: rows are what the statement asks for.
export type PostgresResult = { readonly rows: any[]; readonly rowCount: number | null }

export interface NamedStatement {
  readonly name: string
  readonly text: string
}

/** The part of a connected `pg` `Client` that a cancellation needs. */
interface DriverClient {
  readonly host: string
  readonly port: number
  readonly processID: number
  readonly secretKey: number
  readonly connection: { readonly stream: Partial<Socket> }
  query(text: string | NamedStatement, values?: unknown[]): Promise<PostgresResult>
}

/**
 * A `pg` client whose statement can be ended on the server. Closing the socket does not do that: a backend that waits for a
 * lock keeps its connection slot, and commits when it gets the lock. `statement_timeout` is no alternative, because PgBouncer
 * refuses it as a startup parameter, and would pass a `SET` on to other clients.
 *
 * Nothing is cancelled on a server with a synchronous standby. A commit whose wait for the standby is cancelled succeeds and
 * becomes visible without being replicated, and any statement can reach that wait while the request is on its way.
 */
export class CancellableClient {
  readonly #client: DriverClient
  readonly #url: string
  readonly #sockets: OwnedSockets | undefined
  /** Resolves when the driver has settled the latest statement. Undefined once the server has answered it. */
  #running: Promise<true> | undefined

  /** `sockets` gets the connections of a cancellation. */
  constructor(client: object, url: string, sockets?: OwnedSockets) {
    this.#sockets = sockets
    this.#url = url
    this.#client = client as DriverClient
  }

  /** Takes one statement at a time. */
  query(text: string | NamedStatement, values?: unknown[]): Promise<PostgresResult> {
    const result = this.#client.query(text, values)
    const settle = (outcome: unknown): true => {
      if (!isPgQueryTimeout(outcome)) this.#running = undefined
      return true
    }
    this.#running = result.then(settle, settle)
    return result
  }

  /** Waits briefly for the running statement, and returns false if it is still running. */
  async isDone(): Promise<boolean> {
    return !this.#running || withTimeout<boolean>(peerTimers, REPEAT_DELAY_MS, this.#running, () => false)
  }

  /**
   * Cancels the running statement, if there is one; never rejects. Close the connection afterwards, since a late request could
   * cancel its next statement, but not before, since a pooler forwards requests only for connected clients.
   */
  async cancel(): Promise<void> {
    if (!this.#running) return
    const address = this.#address()
    if (!(await hasNoSynchronousStandby(this.#url, address, this.#sockets))) return
    for (let sent = 0; sent < REQUESTS_MAX && this.#running; sent++) {
      if (!(await this.#sendRequest(address)) || (await this.isDone())) return
    }
  }

  /** The address of this connection's server. The host name may have several. */
  #address(): NetConnectOpts {
    const { host, port, connection } = this.#client
    return host.startsWith('/')
      ? { path: `${host}/.s.PGSQL.${port}` }
      : { port, host: connection.stream.remoteAddress ?? host }
  }

  /** Returns true if the server has closed the connection, which is its only reply. */
  async #sendRequest(address: NetConnectOpts): Promise<boolean> {
    const { processID, secretKey } = this.#client
    const request = Buffer.alloc(16)
    for (const [at, field] of [request.length, CANCEL_REQUEST_CODE, processID, secretKey].entries())
      request.writeInt32BE(field | 0, 4 * at)
    const socket = connect(address)
    this.#sockets?.add(socket)
    const closed = new Promise<boolean>((resolve) => socket.on('close', (hadError) => resolve(!hadError)))
    // Not `end`: PgBouncer drops the request of a client that has closed its side.
    socket.on('error', () => {}).resume()
    socket.write(request)
    return withTimeout(peerTimers, REQUEST_TIMEOUT_MS, closed, () => false).finally(() => socket.destroy())
  }
}
