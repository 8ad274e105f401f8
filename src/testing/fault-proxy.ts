import { connect as connectTcp, createServer, type Server, type Socket } from 'node:net'
import { AmqpRelay, beginsAsAmqp, type PublisherFaults } from './amqp-relay.ts'

/** Where something listens. */
export interface ProxyAddress {
  readonly host: string
  readonly port: number
}

/** One for the reset to arrive, one for the client to be told. */
const TICKS_TO_NOTICE = 2

interface Pair {
  readonly near: Socket
  readonly far: Socket
  /** Made when the client speaks AMQP. */
  amqp?: AmqpRelay
}

/** A relay in front of a server that can behave like a bad network. */
export class FaultProxy {
  readonly address: ProxyAddress
  readonly #server: Server
  readonly #target: ProxyAddress
  readonly #pairs = new Set<Pair>()
  readonly #publisherFaults: PublisherFaults = { blockedReason: undefined, refusesConfirms: false }
  #refusing = false
  #paused = false
  #delayMs = 0

  private constructor(server: Server, target: ProxyAddress, port: number) {
    this.address = { host: '127.0.0.1', port }
    this.#server = server
    this.#target = target
    server.on('connection', (near) => this.#accept(near))
  }

  /** Listens on a free port of the loopback. */
  static open(target: ProxyAddress): Promise<FaultProxy> {
    return new Promise((resolve, reject) => {
      const server = createServer({ noDelay: true })
      server.once('error', reject)
      server.listen(0, '127.0.0.1', () => {
        const address = server.address()
        resolve(new FaultProxy(server, target, typeof address === 'object' && address ? address.port : 0))
      })
    })
  }

  get connections(): number {
    return this.#pairs.size
  }

  /**
   * Cuts every connection; clients may come back at once. Resolves when the connections are gone and clients in
   * this process have heard of it: a call made afterwards waits for the next connection.
   */
  async dropConnections(): Promise<void> {
    const gone = [...this.#pairs].map(({ near, far }) => {
      const closed = new Promise((resolve) => near.once('close', resolve))
      near.resetAndDestroy()
      far.destroy()
      return closed
    })
    await Promise.all(gone)
    // The sockets of this process are polled once in each turn of the event loop.
    for (let tick = 0; tick < TICKS_TO_NOTICE; tick++) await new Promise((resolve) => setImmediate(resolve))
  }

  /** Cuts every new connection as soon as it is made, until `acceptConnections`. */
  refuseConnections(): void {
    this.#refusing = true
  }

  acceptConnections(): void {
    this.#refusing = false
  }

  /** Connections stay open and carry nothing in either direction, like a cable that was pulled, until `resume`. */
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

  /** What is sent from now on takes so much longer, in each direction; 0: no longer than usual. */
  delay(ms: number): void {
    this.#delayMs = ms
  }

  /**
   * Takes nothing that is published by AMQP, as a broker whose memory or disk is full, until `unblockPublishers`. Clients
   * that asked for it are told why: `connection.blocked`.
   */
  blockPublishers(reason = 'low on memory'): void {
    this.#publisherFaults.blockedReason = reason
  }

  unblockPublishers(): void {
    this.#publisherFaults.blockedReason = undefined
    for (const { amqp } of this.#pairs) amqp?.unblock()
  }

  /**
   * Publishers of AMQP hear that their messages were refused, until `acceptConfirms`. The broker has them all the same: a
   * publisher that sends them again sends them twice.
   */
  refuseConfirms(): void {
    this.#publisherFaults.refusesConfirms = true
  }

  acceptConfirms(): void {
    this.#publisherFaults.refusesConfirms = false
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve))
    for (const { near, far } of [...this.#pairs]) {
      near.destroy()
      far.destroy()
    }
    await closed
  }

  #accept(near: Socket): void {
    near.on('error', () => near.destroy())
    if (this.#refusing) {
      near.resetAndDestroy()
      return
    }
    const far = connectTcp({ ...this.#target, noDelay: true })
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

  /** Tests send little: what a slow side leaves unread stays in this process. */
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

  /** Sends in order, each piece when its delay is over; undefined ends it. */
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

function pausePair({ near, far }: Pair): void {
  near.pause()
  far.pause()
}
