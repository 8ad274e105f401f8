// A closed-loop HTTP load generator on raw keep-alive sockets, which costs far less CPU than the shop that it drives.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { CATALOGUE } from '../../examples/shop/dist/domain/catalogue.js'

const REQUESTS = [...CATALOGUE.keys()].map((item) => {
  const body = JSON.stringify({ item })
  const head = `host: 127.0.0.1\r\ncontent-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}`
  return Buffer.from(`POST /orders HTTP/1.1\r\n${head}\r\n\r\n${body}`)
})
const RESPONSE_MS_MAX = 30_000

/**
 * Places orders for the first `items` items, for `forMs`, or until `orders` are placed. A refused client waits for its `Retry-After`. Returns the bodies and
 * latencies of the confirmed orders, the latencies of the refusals, a description of each failure, and the time of the last
 * confirmation.
 */
export async function placeOrders(
  port,
  { clients, items = REQUESTS.length, forMs = Infinity, orders = Infinity },
) {
  const connections = []
  // One at a time: a burst could overflow the listen backlog.
  while (connections.length < clients) connections.push(await Connection.open(port))
  const result = { bodies: [], latenciesMs: [], refusalsMs: [], failures: [], startMs: performance.now() }
  const leftMs = () => result.startMs + forMs - performance.now()
  let sent = 0
  const client = async (connection) => {
    while (leftMs() > 0 && sent < orders) {
      const sentMs = performance.now()
      const { status, head, body } = await connection.exchange(REQUESTS[sent++ % items])
      const latencyMs = performance.now() - sentMs
      const retryAfter = status === 429 || status === 503 ? /retry-after: (\d+)/i.exec(head)?.[1] : undefined
      if (status === 201) {
        result.bodies.push(body)
        result.latenciesMs.push(latencyMs)
      } else if (retryAfter !== undefined && body.includes('"not-executed"')) {
        result.refusalsMs.push(latencyMs)
        await sleep(Math.max(0, Math.min(retryAfter * 1000, leftMs() + 1)))
      } else result.failures.push(`${status} ${body.trim()}`)
    }
  }
  try {
    await Promise.all(connections.map(client))
  } finally {
    for (const connection of connections) connection.close()
  }
  return result
}

class Connection {
  #socket
  #received
  #waiting

  static async open(port) {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    await once(socket, 'connect')
    return new Connection(socket)
  }

  constructor(socket) {
    this.#socket = socket
    socket.setTimeout(RESPONSE_MS_MAX, () => socket.destroy(new Error('the gateway did not respond')))
    socket.on('data', (bytes) => this.#read(bytes))
    socket.on('error', (error) => this.#waiting?.reject(error))
    socket.on('close', () => this.#waiting?.reject(new Error('the gateway closed a connection')))
  }

  exchange(request) {
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
      this.#socket.write(request, (error) => error && reject(error))
    })
  }

  close() {
    this.#socket.destroy()
  }

  #read(chunk) {
    const bytes = this.#received ? Buffer.concat([this.#received, chunk]) : chunk
    this.#received = bytes
    const headEnd = bytes.indexOf('\r\n\r\n')
    if (headEnd < 0) return
    const head = bytes.toString('latin1', 0, headEnd)
    if (bytes.length < headEnd + 4 + Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0)) return
    this.#received = undefined
    this.#waiting.resolve({
      status: Number(head.slice(9, 12)),
      head,
      body: bytes.toString('utf8', headEnd + 4),
    })
  }
}
