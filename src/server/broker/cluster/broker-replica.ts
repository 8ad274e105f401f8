import { type FenbuError, withTimeout } from '../../../platform/base/index.ts'
import { ByteWriter } from '../../../platform/bytes/index.ts'
import type { NodeId } from '../../../protocols/consensus/index.ts'
import { clusterError, type Replica } from '../../cluster/index.ts'
import type { PeerGroup, Peers } from '../../cluster/peers/index.ts'
import type { BrokerInstance } from '../broker-instance.ts'
import { type BrokerReplication, BrokerStore, type BrokerStoreSetup } from '../broker-store.ts'
import type { PageLocation } from '../core/index.ts'
import type { DiskShortage } from '../disk-monitor.ts'
import type { ReplicaAdapter } from '../replica-adapter.ts'
import { DeliveryLease } from './delivery-lease.ts'
import { DiskAlarms } from './disk-alarms.ts'
import { decodePageFrame, encodePageFrame, PAGES_GROUP } from './page-frames.ts'
import { PageImport } from './page-import.ts'
import { PageSource } from './page-source.ts'
import { forced } from './relay.ts'

/** Bytes of uncommitted entries. Further ones wait, because the log would reject them and so end the tenure. */
const UNCOMMITTED_BYTES_MAX = 16 * 2 ** 20

export interface BrokerReplicaSetup extends BrokerStoreSetup {
  readonly network: Peers
  readonly agreement: Required<Pick<BrokerReplication, 'createLog' | 'peers'>>
  /** Called after each tick of the log. */
  onTick(): void
}

/**
 * One member's copy of the broker. It applies the group's log, exchanges pages with members that catch up from a
 * snapshot, and serves clients while it is the leader.
 */
export class BrokerReplica {
  readonly #setup: BrokerReplicaSetup
  readonly #store: BrokerStore
  readonly #source: PageSource
  readonly #pagePeers: PeerGroup
  readonly #diskAlarms: DiskAlarms
  readonly #closed = new AbortController()
  #replica!: Replica<void>
  #lease: DeliveryLease | undefined
  /** The pages of the last snapshot import. */
  #copies: ReadonlyMap<string, PageLocation> = new Map()
  #isResigning = false
  /** Ends the wait of `resign` for the last confirms. */
  #stopDraining: () => void = () => undefined

  private constructor(setup: BrokerReplicaSetup, store: BrokerStore) {
    this.#setup = setup
    this.#store = store
    this.#source = new PageSource(store.pages)
    const scratch = new ByteWriter()
    this.#pagePeers = setup.network.group(PAGES_GROUP, {
      message: () => undefined,
      request: (_from, payload, answer) =>
        void this.#source
          .answer(decodePageFrame(payload))
          .then((page) => answer(encodePageFrame(page, scratch))),
    })
    this.#diskAlarms = new DiskAlarms(setup.network, setup.world.clock, {
      members: () => this.#replica.status().members,
      measure: () => void store.measureDisk(),
      isLowOnDisk: () => store.isLowOnDisk,
      changed: (addresses) => store.setMembersLowOnDisk(addresses),
    })
    store.onReplacing = () => {
      this.#lease?.abandon()
      this.#disconnect('another server took over')
    }
  }

  /** Loads the stored state and joins the group. Does not wait for a leader. */
  static async open(setup: BrokerReplicaSetup): Promise<BrokerReplica> {
    const member = new BrokerReplica(setup, await BrokerStore.open(setup))
    try {
      await member.#open()
      return member
    } catch (error) {
      await member.close()
      throw error
    }
  }

  get replica(): Replica<void> {
    return this.#replica
  }

  get store(): Pick<BrokerStore, 'openSnapshot' | 'current' | 'setUsers'> {
    return this.#store
  }

  /** The instance that accepts clients, if this node serves. */
  get serving(): BrokerInstance | undefined {
    return this.#lease?.isServing && !this.#isResigning ? this.#store.current : undefined
  }

  get diskShortage(): DiskShortage | undefined {
    return this.#store.diskShortage
  }

  /**
   * Confirms what the clients have published, disconnects them, and transfers the leadership. The successor then marks
   * only delivered messages as redelivered.
   */
  async resign(drainTimeoutMs: number): Promise<void> {
    const { serving } = this
    const { clock, timers } = this.#setup.world
    this.#isResigning = true
    if (serving) {
      const drained = new Promise<boolean>((resolve) => {
        this.#stopDraining = () => resolve(false)
        serving.drain(() => resolve(true))
      })
      if (await withTimeout(timers, drainTimeoutMs, drained, () => false))
        serving.broker.shutDown(clock.wallMs())
      else this.#disconnect('this server is shutting down')
    }
    await this.#replica.resign()
  }

  async close(): Promise<void> {
    this.#closed.abort(clusterError('CLUSTER_CLOSED', 'the broker was closed by this process'))
    this.#pagePeers.close()
    this.#diskAlarms.close()
    await this.#store.close()
  }

  async #open(): Promise<void> {
    const { agreement, world } = this.#setup
    this.#replica = await this.#store.openReplica({
      ...agreement,
      importSnapshot: (from, index) => this.#importFrom(from, index),
      onReplaced: () => {
        this.#source.loadedIndex = this.#replica.appliedIndex
      },
      onTick: () => {
        if (this.#closed.signal.aborted) return
        // The first tick comes before the replica is open.
        if (this.#lease) this.#diskAlarms.tick()
        this.#lease?.tick()
        this.#setup.onTick()
      },
    })
    this.#source.loadedIndex = this.#store.snapshots.latest?.index ?? 0
    await this.#store.startMonitoring()
    this.#lease = new DeliveryLease(this.#replica, world.clock, {
      begin: (epoch) => this.#serve(epoch),
      end: (reason) => {
        this.#disconnect(reason)
        if (!this.#isResigning) this.#store.reset()
      },
      resume: () => this.#store.current.broker.schedule(),
    })
  }

  #serve(epoch: number): void {
    if (this.#isResigning) return
    const { world, onFailure } = this.#setup
    const { current, pages } = this.#store
    current.log.replica = this.#logIn(epoch, current)
    current.holdsLease = () => this.#store.current === current && this.#lease!.isHeld
    current.broker.replicas = () => this.#replica.status().members.voters.length
    current.broker.serve(world.clock.wallMs(), true)
    // Only now are all entries applied that free the pages of deleted files.
    pages.checkAdopted().catch((error: FenbuError) => onFailure?.(error))
  }

  /**
   * The log of one tenure. After a proposal that is not committed, the broker's state is ahead of the log, and the
   * outcome may be unknown. So nothing more is proposed, and the clients are disconnected without an ack or a nack.
   */
  #logIn(epoch: number, instance: BrokerInstance): NonNullable<ReplicaAdapter['replica']> {
    const replica = this.#replica
    const isCurrent = (): boolean => this.#store.current === instance && this.#lease!.isServing
    let uncommittedBytes = 0
    return {
      maxEntryBytes: replica.maxEntryBytes,
      submit: (data, ended) => {
        if (!isCurrent()) return
        if (uncommittedBytes > UNCOMMITTED_BYTES_MAX)
          throw clusterError('CLUSTER_OVERLOADED', `${uncommittedBytes} bytes are not committed yet`)
        replica.submitInEpoch(epoch, data, (end) => {
          uncommittedBytes -= data.length
          if (end.type === 'committed') ended(end)
          else if (isCurrent()) this.#lease!.interrupt(end.reason)
        })
        uncommittedBytes += data.length
      },
    }
  }

  #disconnect(reason: string): void {
    this.#stopDraining()
    this.#store.current.disconnect(forced(`the broker has stopped serving here: ${reason}`))
  }

  #importFrom(from: NodeId, index: number): PageImport {
    const { timers } = this.#setup.world
    const setup = { pages: this.#store.pages, peers: this.#pagePeers, timers, signal: this.#closed.signal }
    const pageImport = new PageImport(setup, from, index, this.#copies)
    this.#copies = pageImport.copies
    return pageImport
  }
}
