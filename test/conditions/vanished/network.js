import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { defer } from '../cell.js'
import { READERS } from './wire.js'

const COMMIT = /\bcommit\b/i

/**
 * The proxies between the lost process and its databases. From the cut until `resume`, they pass neither data
 * nor the end of a connection, in either direction.
 */
export class Network {
  /** After the cut: its time, and the state of the connection that has sent the statement. */
  cut
  /** The statements since `arm`, for the message of a failed control. */
  statements = []
  #trigger
  /** During the cut: the deliveries that wait for its end. */
  #delayed

  /**
   * Cuts before the COMMIT that follows `statement`, when the transaction has all its locks. The cut comes
   * before the reply to the statement itself if that leaves no transaction open, or if `at` is `'reply'`.
   */
  arm(statement, at = 'commit') {
    this.#trigger = { statement: new RegExp(statement, 'is'), at }
  }

  resume() {
    const delayed = this.#delayed ?? []
    this.#delayed = undefined
    this.#trigger = undefined
    for (const deliver of delayed) deliver()
  }

  /** Resolves with the URL by which the lost process reaches that database. */
  async proxy(url) {
    const { protocol, hostname, port } = new URL(url)
    const sockets = []
    const listener = createServer({ noDelay: true }, (client) => {
      const server = connect({ host: hostname, port: Number(port), noDelay: true })
      for (const socket of [client, server]) sockets.push(socket.on('error', () => {}))
      this.#forward(client, server, READERS[protocol]())
    })
    await once(listener.listen(0, '127.0.0.1'), 'listening')
    defer(() => {
      listener.close()
      for (const socket of sockets) socket.destroy()
    })
    return Object.assign(new URL(url), { port: listener.address().port }).href
  }

  #forward(client, server, reader) {
    const connection = { isInTransaction: false, closedMs: undefined }
    const pass = (deliver) => (this.#delayed ? this.#delayed.push(deliver) : deliver())
    const isArmed = () => this.#trigger && !this.cut
    const cut = () => {
      this.cut = { atMs: performance.now(), wasInTransaction: connection.isInTransaction, connection }
      this.#delayed = []
    }
    let isTarget = false

    client.on('data', (bytes) => {
      for (const text of reader.statementsIn(bytes)) {
        if (!isArmed()) break
        this.statements.push(text)
        if (isTarget && connection.isInTransaction && COMMIT.test(text)) cut()
        isTarget ||= this.#trigger.statement.test(text)
      }
      pass(() => server.write(bytes))
    })
    server.on('data', (bytes) => {
      const isOpen = reader.statusAfter(bytes)
      if (isOpen !== undefined) {
        connection.isInTransaction = isOpen
        if (isTarget && isArmed() && (!isOpen || this.#trigger.at === 'reply')) cut()
      }
      pass(() => client.write(bytes))
    })

    client.on('close', () => pass(() => server.end()))
    server.on('close', () => {
      connection.closedMs = performance.now()
      pass(() => client.end())
    })
  }
}
