import {
  type LinkWatcher,
  type PipeOptions,
  seededRandom,
  type VirtualLink,
  VirtualNetwork,
} from '../../sim/simulator/index.ts'
import { connectIn } from '../../src/mq/connect.ts'
import type { MqClient, MqClientOptions } from '../../src/mq/index.ts'
import { Connection, type Service } from '../../src/platform/host/index.ts'
import { SimulatedServer } from '../server/broker/simulated-server.ts'

const HOST = 'broker'
const PORT = 5672
const SMOOTH: PipeOptions = { delayMsMax: 1, capacityBytes: 2 ** 20, splitting: 0 }

export interface VirtualBrokerOptions {
  readonly nature?: () => PipeOptions
  readonly watch?: (link: VirtualLink) => LinkWatcher
}

/** The shipped broker on a virtual disk, and a virtual network between it and shipped clients. */
export class VirtualBroker {
  readonly server: SimulatedServer
  readonly network: VirtualNetwork
  readonly #seed: string
  #clients = 0

  constructor(seed: string, { nature = () => SMOOTH, watch }: VirtualBrokerOptions = {}) {
    this.#seed = seed
    this.server = new SimulatedServer(seed)
    const random = seededRandom(`network ${seed}`)
    this.network = new VirtualNetwork(this.server.time, random, { nature, ...(watch && { watch }) })
  }

  async start(): Promise<void> {
    await this.server.start()
    this.listen(this.server.service)
  }

  /** Serves connections with the given service, such as a scripted broker. */
  listen(service: Service): void {
    this.network.listen(HOST, PORT, (stream) => {
      // `guest` may log in only from loopback.
      Object.assign(stream, { remoteAddress: '127.0.0.1' })
      const connection = new Connection(stream, service.protocol, {}, undefined, this.#world)
      connection.start(service.accept(connection))
    })
  }

  /** Kills the broker or cuts its power, and resets all connections. */
  crash(how: 'kill' | 'powerCut'): void {
    this.network.unlisten(HOST, PORT)
    for (const link of this.network.links) if (!link.closed) link.reset()
    this.server[how]()
  }

  /** `query` follows the host in the URL, and may also name further hosts. */
  client(options: MqClientOptions = {}, query = '', clockAheadMs = 0): MqClient {
    const random = seededRandom(`client ${this.#seed} ${this.#clients++}`)
    const { clock: base, timers } = this.server.time
    const clock = { monotonicMs: () => base.monotonicMs(), wallMs: () => base.wallMs() + clockAheadMs }
    const world = { ...this.#world, clock, timers, random }
    const connect = this.network.connect.bind(this.network)
    return connectIn({ ...world, connect }, `amqp://${HOST}${query}`, options)
  }

  /** Lets virtual time pass until the work is done. */
  until<Result>(work: Promise<Result>): Promise<Result> {
    return this.server.until(work)
  }

  /** Resolves after `ms` of virtual time. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.server.time.after(ms, resolve))
  }

  get #world() {
    const { clock, timers } = this.server.time
    return { clock, unrefTimers: timers }
  }
}
