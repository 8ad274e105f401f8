// The network between a cell and its engines. Nothing here keeps the process alive.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'

const ignore = () => {}

export class Network {
  /** Chunks that the engines have answered. */
  answers = 0
  /** Chunks, connections and ends of connections that were dropped or delayed. */
  affected = 0
  /** Delay of each answer, in ms. */
  delayMs = 0
  #isSilent = false
  #engineSockets = []

  /** Returns a URL that reaches the engine through this network. */
  async to(url) {
    const { hostname, port, protocol } = new URL(url)
    // Nacos serves gRPC at the port of its URL plus 1,000.
    const offset = protocol === 'nacos:' ? 1_000 : 0
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) =>
      this.#accept(client, hostname, Number(port) + offset),
    )
    await once(server.listen(0, '127.0.0.1').unref(), 'listening')
    return Object.assign(new URL(url), { hostname: '127.0.0.1', port: server.address().port - offset }).href
  }

  /** From now on the clients get no data, no FIN and no reset. The engines get their connections back. */
  silence() {
    this.#isSilent = true
    for (const socket of this.#engineSockets) socket.destroy()
  }

  #accept(client, host, port) {
    client.on('error', ignore).unref().resume()
    if (this.#isSilent) {
      this.affected++
      return
    }
    const engine = connect({ host, port, noDelay: true }).on('error', ignore).unref()
    this.#engineSockets.push(engine)

    client.on('data', (data) => this.#request(() => engine.write(data)))
    for (const event of ['end', 'close']) client.on(event, () => this.#request(() => engine.end()))
    engine.on('data', (data) => this.#answer(() => client.write(data)))
    engine.on('close', () => this.#answer(() => client.end()))
  }

  #request(send) {
    if (this.#isSilent || this.delayMs > 0) this.affected++
    if (!this.#isSilent) send()
  }

  #answer(send) {
    if (this.#isSilent) return
    this.answers++
    if (this.delayMs === 0) send()
    else setTimeout(send, this.delayMs).unref()
  }
}
