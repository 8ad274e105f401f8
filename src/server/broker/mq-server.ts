import type { Service } from '../../platform/host/index.ts'
import type { NodeId } from '../../protocols/consensus/index.ts'
import { LocalLog } from '../storage/internal.ts'
import type { BrokerInstance } from './broker-instance.ts'
import type { BrokerStatistics } from './broker-statistics.ts'
import { BrokerStore, type BrokerStoreSetup } from './broker-store.ts'
import { peerOf } from './client-connection.ts'
import { activityAfter, type BrokerActivity } from './core/index.ts'
import type { DiskShortage } from './disk-monitor.ts'
import { amqpProtocol, recognisesAmqp } from './protocol.ts'

export interface MqServerSetup extends BrokerStoreSetup {
  /** This server's node id in its log. Default: `local`. */
  readonly nodeId?: string
}

/**
 * A single-node message broker: connects the pure core to the log, page files, timers and sockets. It does not listen
 * by itself. Add `service()` to a `Listener`, and close the listener first.
 */
export class MqServer {
  readonly #setup: MqServerSetup
  readonly #store: BrokerStore
  #closing: Promise<void> | undefined

  private constructor(setup: MqServerSetup, store: BrokerStore) {
    this.#setup = setup
    this.#store = store
  }

  /**
   * Opens the broker and recovers its durable state. Rejects with `OPTION_…`, or with `STORAGE_…`, `CLUSTER_…`, `MQ_…`
   * or `FILE_…` if the data is unusable.
   */
  static async open(setup: MqServerSetup): Promise<MqServer> {
    const server = new MqServer(setup, await BrokerStore.open(setup))
    try {
      await server.#recover()
      return server
    } catch (error) {
      await server.close()
      throw error
    }
  }

  /** Returns the AMQP service, for a dedicated or a shared listener. */
  service(): Service {
    return {
      protocol: amqpProtocol,
      recognises: recognisesAmqp,
      accept: (connection) => this.#store.current.accept(connection, peerOf(connection)),
    }
  }

  /** The serving broker, for the management API. @internal */
  get instance(): BrokerInstance {
    return this.#store.current
  }

  /** Defined while publishers are blocked for lack of disk space. @internal */
  get diskShortage(): DiskShortage | undefined {
    return this.#store.diskShortage
  }

  /** The stored state, for a backup. @internal */
  get store(): Pick<BrokerStore, 'openSnapshot'> {
    return this.#store
  }

  /** Takes the users and virtual hosts of these options. @internal */
  setUsers(options: MqServerSetup['options']): void {
    this.#store.setUsers(options)
  }

  /** See `activityAfter`. @internal */
  activityAfter(skipMs: number): BrokerActivity {
    return activityAfter(this.#store.current.broker, skipMs, this.#setup.world.clock.wallMs())
  }

  /** Stops accepting changes and writes the pending ones. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  statistics(): BrokerStatistics {
    return this.#store.current.statistics()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #recover(): Promise<void> {
    const { world, nodeId = 'local' } = this.#setup
    const store = this.#store
    const replica = await store.openReplica({
      createLog: (recovered) => new LocalLog(nodeId as NodeId, recovered),
    })
    store.current.log.replica = replica
    await replica.readBarrier()
    await store.pages.checkAdopted()
    await store.startMonitoring()
    store.current.broker.serve(world.clock.wallMs())
  }

  async #close(): Promise<void> {
    // Flush the changes of the current tick to the log.
    this.#store.current.broker.shutDown(this.#setup.world.clock.wallMs())
    await this.#store.close()
  }
}
