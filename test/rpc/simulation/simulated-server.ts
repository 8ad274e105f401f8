import type { ByteStream } from '../../../src/platform/base/index.ts'
import { Connection } from '../../../src/platform/host/index.ts'
import { Provider } from '../../../src/rpc/server/index.ts'
import { SERVER_LIMITS } from '../../../src/rpc/server/limits.ts'
import type { RpcWorld } from '../../../src/rpc/world.ts'
import type { RunPlan } from './plan.ts'

export const MAX_FRAME_BYTES: number = 256 * 1024

/** A provider as `createRpcServer` makes it, with connections that a virtual network brings. */
export class SimulatedServer {
  readonly provider: Provider
  readonly connections: Connection[] = []
  readonly #world: RpcWorld
  readonly #plan: RunPlan

  constructor(world: RpcWorld, plan: RunPlan, name: string, service: object) {
    this.#world = world
    this.#plan = plan
    const { maxInFlight, maxInFlightTotal, streamStallMs, maxConnectionAgeMs } = plan
    this.provider = new Provider(
      {
        limits: {
          ...SERVER_LIMITS,
          maxInFlight,
          maxInFlightTotal,
          streamStallMs,
          maxFrameBytes: MAX_FRAME_BYTES,
        },
        life: { keepaliveMs: 400, keepaliveTimeoutMs: 200, maxConnectionAgeMs },
        instanceId: name,
        onHandlerFailure: () => {},
        // Real time, which this process does not spend.
        governance: { shedding: false },
      },
      world,
    )
    this.provider.provide('sim', service)
  }

  readonly accept = (stream: ByteStream): void => {
    const { service } = this.provider
    const { pauseReadingBytes } = this.#plan
    const options = {
      maxFrameBytes: MAX_FRAME_BYTES,
      pauseReadingBytes,
      handshakeTimeoutMs: 500,
      unsentTimeoutMs: 1_000,
    }
    const connection = new Connection(stream, service.protocol, options, undefined, this.#world)
    this.connections.push(connection)
    connection.start(service.accept(connection))
  }

  get open(): number {
    return this.connections.filter((connection) => !connection.closed).length
  }
}
