// The network between a call and its engine. It can hold the answers back, and deliver them later.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ignore } from '../closing/setups.js'

const QUIET_MS = 25

export class Network {
  /** The open connections of the clients. */
  clients = new Set()
  #servers = []
  #answers = 0
  #firstHeld = Number.POSITIVE_INFINITY
  #held = []
  #onHeld = ignore

  /** Returns a URL that reaches the engine through this network. */
  async to(url) {
    const { hostname, port, protocol } = new URL(url)
    // Nacos serves gRPC at the port of its URL plus 1,000.
    const offset = protocol === 'nacos:' ? 1_000 : 0
    const server = createServer({ noDelay: true }, (client) =>
      this.#accept(client, hostname, Number(port) + offset),
    )
    this.#servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return Object.assign(new URL(url), { hostname: '127.0.0.1', port: server.address().port - offset }).href
  }

  /** Delivers `count` more chunks and holds all later ones. Resolves when it holds the first. */
  holdAfter(count) {
    this.#firstHeld = this.#answers + count
    return new Promise((resolve) => {
      this.#onHeld = resolve
    })
  }

  resume() {
    this.#firstHeld = Number.POSITIVE_INFINITY
    for (const send of this.#held.splice(0)) send()
  }

  /** Gives abandoned work the time to take effect. On a busy machine, a cell may therefore miss a late effect. */
  async untilQuiet() {
    for (let before; before !== this.#answers; await sleep(QUIET_MS)) before = this.#answers
  }

  close() {
    for (const server of this.#servers) server.close()
  }

  #accept(client, host, port) {
    const engine = connect({ host, port, noDelay: true }).on('error', ignore)
    this.clients.add(client)
    client.on('error', ignore).on('data', (data) => engine.write(data))
    client.on('close', () => {
      this.clients.delete(client)
      engine.end()
    })
    engine.on('data', (data) => this.#answer(() => client.write(data)))
    engine.on('close', () => this.#answer(() => client.end()))
  }

  #answer(send) {
    if (this.#answers++ < this.#firstHeld) return send()
    this.#held.push(send)
    this.#onHeld()
  }
}
