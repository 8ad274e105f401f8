import { type AddressInfo, connect as connectTcp, createServer, type Server, type Socket } from 'node:net'
import { AmqpRelay, beginsAsAmqp, type PublisherFaults } from './amqp-relay.ts'

/** A TCP address. */
export interface ProxyAddress {
  readonly host: string
  readonly port: number
}

/** One tick for the reset to arrive, and one for the client to handle it. */
const TICKS_TO_NOTICE = 2

interface Pair {
  readonly near: Socket
  readonly far: Socket
  /** Set if the client speaks AMQP. */
  amqp?: AmqpRelay
}

/** A TCP proxy that injects network faults in front of any server. */
export class FaultProxy {
  readonly address: ProxyAddress
  /** The server that new connections are forwarded to. */
  target: ProxyAddress
  readonly #servers: Server[] = []
  readonly #pairs = new Set<Pair>()
  readonly #publisherFaults: PublisherFaults = { blockedReason: undefined, refusesConfirms: false }
  #refusing = false
  #paused = false
  #delayMs = 0

  private constructor(server: Server, target: ProxyAddress) {
    this.address = { host: '127.0.0.1', port: portOf(server) }
    this.target = target
    this.#serve(server)
  }

  /** Opens a proxy to `target` on a loopback port. Default: a free port. */
  static async open(target: ProxyAddress, port = 0): Promise<FaultProxy> {
    return new FaultProxy(await listen(port), target)
  }

  /** Also accepts connections on this port, with the same target and faults. Returns the port; 0 picks a free one. */
  async addPort(port: number): Promise<number> {
    return portOf(this.#serve(await listen(port)))
  }

  get connections(): number {
    return this.#pairs.size
  }

  /**
   * Resets every connection; clients may reconnect at once. Resolves once clients in this process have noticed, so a
   * later call waits for the next connection.
   */
  async dropConnections(): Promise<void> {
    const gone = [...this.#pairs].map(({ near, far }) => {
      const closed = new Promise((resolve) => near.once('close', resolve))
      near.resetAndDestroy()
      far.destroy()
      return closed
    })
    await Promise.all(gone)
    // The sockets of this process are polled once per event-loop tick.
    for (let tick = 0; tick < TICKS_TO_NOTICE; tick++) await new Promise((resolve) => setImmediate(resolve))
  }

  /** Resets every new connection at once, until `acceptConnections`. */
  refuseConnections(): void {
    this.#refusing = true
  }

  acceptConnections(): void {
    this.#refusing = false
  }

  /** Stops forwarding in both directions without closing connections, like a network partition, until `resume`. */
  pause(): void {
    this.#paused = true
    for (const pair of this.#pairs) pausePair(pair)
  }

  resume(): void {
    this.#paused = false
    for (const { near, far } of this.#pairs) {
      near.resume()
      far.resume()
    }
  }

  /** Adds `ms` of latency in each direction. 0 removes it. */
  delay(ms: number): void {
    this.#delayMs = ms
  }

  /**
   * Blocks AMQP publishers, like a broker with a memory or disk alarm, until `unblockPublishers`. Clients that support
   * it receive `connection.blocked`.
   */
  blockPublishers(reason = 'low on memory'): void {
    this.#publisherFaults.blockedReason = reason
  }

  unblockPublishers(): void {
    this.#publisherFaults.blockedReason = undefined
    for (const { amqp } of this.#pairs) amqp?.unblock()
  }

  /**
   * Turns AMQP publisher confirms into `basic.nack`, until `acceptConfirms`. The broker still keeps the messages, so a
   * publisher that resends them creates duplicates.
   */
  refuseConfirms(): void {
    this.#publisherFaults.refusesConfirms = true
  }

  acceptConfirms(): void {
    this.#publisherFaults.refusesConfirms = false
  }

  async close(): Promise<void> {
    const closed = this.#servers.map((server) => new Promise((resolve) => server.close(resolve)))
    for (const { near, far } of [...this.#pairs]) {
      near.destroy()
      far.destroy()
    }
    await Promise.all(closed)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #serve(server: Server): Server {
    this.#servers.push(server)
    return server.on('connection', (near) => this.#accept(near))
  }

  #accept(near: Socket): void {
    near.on('error', () => near.destroy())
    if (this.#refusing) {
      near.resetAndDestroy()
      return
    }
    const far = connectTcp({ host: this.target.host, port: this.target.port, noDelay: true })
    const pair: Pair = { near, far }
    this.#pairs.add(pair)
    far.on('error', () => far.destroy())
    this.#relay(pair)
    near.once('close', () => {
      this.#pairs.delete(pair)
      far.destroy()
    })
    far.once('close', () => near.destroy())
    if (this.#paused) pausePair(pair)
  }

  /** There is no backpressure: tests send little, and unread data is buffered in this process. */
  #relay(pair: Pair): void {
    const { near, far } = pair
    const [toNear, toFar] = [this.#delayedWriter(near), this.#delayedWriter(far)]
    near.once('data', (first) => {
      if (beginsAsAmqp(first)) pair.amqp = new AmqpRelay(this.#publisherFaults, toNear, toFar)
    })
    near.on('data', (chunk) => (pair.amqp ? pair.amqp.fromClient(chunk) : toFar(chunk)))
    far.on('data', (chunk) => (pair.amqp ? pair.amqp.fromServer(chunk) : toNear(chunk)))
    near.on('end', () => toFar(undefined))
    far.on('end', () => toNear(undefined))
  }

  /** Returns a function that writes chunks in order, each after its delay. Undefined ends the stream. */
  #delayedWriter(to: Socket): (bytes: Uint8Array | undefined) => void {
    const send = (bytes: Uint8Array | undefined): void => void (bytes ? to.write(bytes) : to.end())
    let last = Promise.resolve()
    let waiting = 0
    return (bytes) => {
      if (this.#delayMs === 0 && waiting === 0) {
        send(bytes)
        return
      }
      const delayed = new Promise((resolve) => setTimeout(resolve, this.#delayMs))
      waiting++
      last = last.then(async () => {
        await delayed
        waiting--
        send(bytes)
      })
    }
  }
}

function listen(port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer({ noDelay: true })
    server.once('error', reject)
    // Exclusive, because workers of `node:cluster` would otherwise share one proxy port.
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(server))
  })
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port
}

function pausePair({ near, far }: Pair): void {
  near.pause()
  far.pause()
}
