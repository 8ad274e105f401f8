import type { ByteStream, Random } from '../../src/platform/base/index.ts'
import { below, between, chance } from './random.ts'
import { type PipeOptions, type PipeWatcher, VirtualPipe } from './virtual-pipe.ts'
import { VirtualStream } from './virtual-stream.ts'
import type { VirtualTime } from './virtual-time.ts'

/** An established virtual connection, with methods that inject faults. */
export class VirtualLink {
  readonly client: VirtualStream
  readonly server: VirtualStream
  readonly toServer: VirtualPipe
  readonly toClient: VirtualPipe

  constructor(client: VirtualStream, server: VirtualStream, toServer: VirtualPipe, toClient: VirtualPipe) {
    this.client = client
    this.server = server
    this.toServer = toServer
    this.toClient = toClient
  }

  get closed(): boolean {
    return this.client.closed && this.server.closed
  }

  /** Resets the connection for both ends; in-flight data is cut at a random point. */
  reset(): void {
    this.toServer.reset()
    this.toClient.reset()
  }

  /** Blocks both directions without notifying either end. */
  swallow(): void {
    this.toServer.stall()
    this.toClient.stall()
  }

  resume(): void {
    this.toServer.resume()
    this.toClient.resume()
  }
}

export interface LinkWatcher {
  readonly toServer: PipeWatcher
  readonly toClient: PipeWatcher
}

export interface VirtualNetworkOptions {
  /** Returns the parameters for one direction of a new connection. */
  readonly nature: () => PipeOptions
  /** Watches a new connection from its first byte. */
  readonly watch?: (link: VirtualLink) => LinkWatcher
}

type Accept = (stream: ByteStream) => void

const CONNECT_MS_MAX = 5
const PORT_MIN = 40_000
const PORTS = 20_000

/** A simulated TCP network in virtual time. Its connections split, coalesce and delay data, and can stall or break. */
export class VirtualNetwork {
  /** Every connection that was made. */
  readonly links: VirtualLink[] = []
  readonly #time: VirtualTime
  readonly #random: Random
  readonly #options: VirtualNetworkOptions
  readonly #listeners = new Map<string, Accept>()
  /** Addresses that do not answer connection attempts. */
  readonly #silent = new Set<string>()

  constructor(time: VirtualTime, random: Random, options: VirtualNetworkOptions) {
    this.#time = time
    this.#random = random
    this.#options = options
  }

  listen(host: string, port: number, accept: Accept): void {
    this.#listeners.set(`${host}:${port}`, accept)
  }

  /** Refuses new connections; existing ones stay open. */
  unlisten(host: string, port: number): void {
    this.#listeners.delete(`${host}:${port}`)
  }

  /** Sets whether connection attempts get no answer at all. */
  silence(host: string, port: number, silent: boolean): void {
    if (silent) this.#silent.add(`${host}:${port}`)
    else this.#silent.delete(`${host}:${port}`)
  }

  connect({ host, port }: { readonly host: string; readonly port: number }): ByteStream {
    const client = new VirtualStream(host, port)
    this.#time.after(between(this.#random, 0, CONNECT_MS_MAX), () => this.#reach(client, host, port))
    return client
  }

  #reach(client: VirtualStream, host: string, port: number): void {
    const accept = this.#listeners.get(`${host}:${port}`)
    if (client.destroyed || this.#silent.has(`${host}:${port}`)) return
    if (accept === undefined) {
      client.broken('ECONNREFUSED')
      return
    }
    const server = new VirtualStream('client', PORT_MIN + below(this.#random, PORTS))
    const link = new VirtualLink(client, server, this.#newPipe(), this.#newPipe())
    this.links.push(link)
    const watcher = this.#options.watch?.(link)
    if (watcher !== undefined) {
      link.toServer.watchedBy(watcher.toServer)
      link.toClient.watchedBy(watcher.toClient)
    }
    const openServer = (): void => {
      server.open(link.toClient, link.toServer)
      accept(server)
    }
    // Either side may see the connection first.
    if (chance(this.#random, 0.5)) {
      openServer()
      client.open(link.toServer, link.toClient)
    } else {
      client.open(link.toServer, link.toClient)
      this.#time.after(between(this.#random, 0, CONNECT_MS_MAX), openServer)
    }
  }

  #newPipe(): VirtualPipe {
    const name = `way-${this.links.length}-${this.#random.uint32()}`
    return new VirtualPipe(this.#time, this.#random.split(name), this.#options.nature())
  }
}
