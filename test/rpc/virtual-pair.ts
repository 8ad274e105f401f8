import {
  type PipeOptions,
  seededRandom,
  type VirtualLink,
  VirtualNetwork,
  VirtualTime,
} from '../../sim/simulator/index.ts'
import { Connection } from '../../src/platform/host/index.ts'
import { createRpcClientIn } from '../../src/rpc/client/index.ts'
import type { CallTrace, RpcClient, RpcClientOptions } from '../../src/rpc/index.ts'
import { KEEPALIVE_DEFAULTS, Provider, SERVER_LIMITS } from '../../src/rpc/server/index.ts'
import { MemoryRegistry } from './memory-registry.ts'
import { settle, virtualWorld } from './simulation/virtual-world.ts'

const EVENTS_MAX = 100_000
const HOUR_MS = 3_600_000

/** Options of the provider, the client and the link between them. */
export interface PairOptions {
  readonly way?: Partial<PipeOptions>
  readonly client?: Partial<RpcClientOptions>
  readonly maxConnectionAgeMs?: number
  readonly governance?: object
  readonly limits?: Partial<typeof SERVER_LIMITS>
}

/** A client and the instances of service `s`, with a network between them, and time that passes when the test says so. */
export class VirtualPair {
  readonly time: VirtualTime = new VirtualTime()
  readonly registry: MemoryRegistry = new MemoryRegistry()
  readonly network: VirtualNetwork
  readonly client: RpcClient
  readonly providers: readonly Provider[]
  readonly traces: CallTrace[] = []

  /** Several objects of methods are several instances. */
  constructor(
    methods: object | readonly object[],
    { way, client, limits, governance = {}, maxConnectionAgeMs = 0 }: PairOptions = {},
  ) {
    this.network = new VirtualNetwork(this.time, seededRandom(1), {
      nature: () => ({ delayMsMax: 0, capacityBytes: 2 ** 20, splitting: 0, ...way }),
    })
    const world = virtualWorld(this.time, this.network, 'world')
    const { registry } = this
    this.providers = [methods].flat().map((implementation, at) => {
      const provider = new Provider(
        {
          governance,
          limits: { ...SERVER_LIMITS, ...limits },
          life: { ...KEEPALIVE_DEFAULTS, maxConnectionAgeMs },
        },
        world,
      )
      provider.provide('s', implementation)
      const address = { host: `far-${at}`, port: 7000 }
      this.network.listen(address.host, address.port, (stream) => {
        const connection = new Connection(stream, provider.service.protocol, {}, undefined, world)
        connection.start(provider.service.accept(connection))
      })
      registry.list('s', address)
      return provider
    })
    this.client = createRpcClientIn(world, {
      registry,
      timeoutMs: 60_000,
      onCallTrace: (trace) => this.traces.push(trace),
      ...client,
    })
  }

  /** The newest connection. */
  get link(): VirtualLink {
    return this.network.links.at(-1)!
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.time.nowMs + ms
    let over = false
    this.time.after(ms, () => {
      over = true
    })
    await this.time.run(settle, EVENTS_MAX, () => over || this.time.nowMs > endMs)
  }

  /** Lets time pass until the promise is settled; throws if that takes longer than so much of it. */
  async settled(promise: Promise<unknown>, ms: number = HOUR_MS): Promise<void> {
    let over = false
    const note = (): void => {
      over = true
    }
    promise.then(note, note)
    const endMs = this.time.nowMs + ms
    this.time.after(ms, () => {})
    await this.time.run(settle, EVENTS_MAX, () => over || this.time.nowMs >= endMs)
    await settle()
    if (!over) throw new Error(`nothing came within ${ms} ms`)
  }

  /** Advances virtual time until the promise is settled, and returns it. */
  async soon<Value>(promise: Promise<Value>): Promise<Value> {
    await this.settled(promise)
    return promise
  }
}
