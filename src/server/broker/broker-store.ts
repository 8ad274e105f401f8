import type { FenbuError, World } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../protocols/consensus/index.ts'
import { Replica, type ReplicaOptions, type ReplicaSetup } from '../cluster/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import type { OpenSnapshot } from '../storage/internal.ts'
import { SnapshotStore } from '../storage/internal.ts'
import { BrokerInstance } from './broker-instance.ts'
import {
  type BrokerOptions,
  type BrokerOptionsInput,
  type PageLocation,
  PageReferences,
  resolveBrokerOptions,
} from './core/index.ts'
import { DiskMonitor, type DiskShortage } from './disk-monitor.ts'
import { defaultsForHeap, warnOfSmallHeap } from './heap-limit.ts'
import { PageFiles } from './page-files.ts'

/** Name of the broker's stream in the log, and of its group in a cluster. */
export const MQ_STREAM = 'mq'
const COPY_CHUNK_BYTES = 2 ** 20

export interface BrokerStoreSetup {
  readonly world: World
  /** Directory for snapshots and page files, relative to the root of `world.files`. */
  readonly folder: string
  /** The shared write-ahead log, which stays open when the broker closes. */
  readonly wal: WriteAheadLog
  /** Called if the disk fails. The process must then stop, because no message can be confirmed any more. */
  readonly onFailure?: (error: FenbuError) => void
  /** Reports low disk space, and accepted requests that RabbitMQ refuses. Default: a `FenbuBrokerWarning` of the process. */
  readonly onWarning?: (message: string) => void
  readonly options?: BrokerOptionsInput
  readonly replica?: ReplicaOptions
}

/** The parts of a replica's setup that differ between a standalone server and a cluster member. */
export type BrokerReplication = Pick<
  ReplicaSetup<void>,
  'createLog' | 'peers' | 'onReplaced' | 'onTick' | 'importSnapshot'
>

/**
 * The broker's stored state on one server: the state machine of its log, the snapshots and page files, and the watch on
 * disk space. The state lives in the current `BrokerInstance`, and loading a snapshot creates a new one.
 */
export class BrokerStore implements ReplicatedStateMachine<void> {
  readonly level = 1
  readonly pages: PageFiles
  readonly snapshots: SnapshotStore
  /** Called before the current instance is replaced. */
  onReplacing: () => void = () => undefined
  readonly #setup: BrokerStoreSetup
  #options: BrokerOptions
  readonly #disk: DiskMonitor
  /** The components that currently lack disk space. Publishers are blocked while there is any. */
  readonly #lowOnDisk = new Set<object>()
  #current: BrokerInstance
  #replica: Replica<void> | undefined
  #isMonitoring = false

  private constructor(
    setup: BrokerStoreSetup,
    options: BrokerOptions,
    pages: PageFiles,
    snapshots: SnapshotStore,
  ) {
    this.#setup = setup
    this.#options = options
    this.pages = pages
    this.snapshots = snapshots
    this.#current = this.#newInstance()
    this.#disk = new DiskMonitor({
      world: setup.world,
      folder: setup.folder,
      reserveBytes: setup.wal.reserveBytes,
      pendingBytes: () => this.#current.broker.memory.heldBytes + this.#current.broker.journal.waitingBytes,
      measured: (shortage) => {
        this.#setShortage(this.#disk, shortage)
        // Without publishers the log never reaches its snapshot threshold, and would keep the consumed messages for
        // ever.
        if (shortage !== undefined && this.#isMonitoring) this.#replica!.compact()
      },
      failed: (error) => setup.onFailure?.(error),
    })
    pages.disk = this.#disk
    pages.onShortage = (isShort) => this.#writerIsShort(pages, isShort)
  }

  /** Opens the files. Rejects with `OPTION_…`, `STORAGE_…` or `FILE_…`. */
  static async open(setup: BrokerStoreSetup): Promise<BrokerStore> {
    const { world, folder } = setup
    const options = resolveBrokerOptions(setup.options, defaultsForHeap())
    warnOfSmallHeap(options)
    const snapshots = await SnapshotStore.open(world, `${folder}/snapshots`)
    const pages = await PageFiles.open(world, `${folder}/pages`, (error) => setup.onFailure?.(error))
    return new BrokerStore(setup, options, pages, snapshots)
  }

  get current(): BrokerInstance {
    return this.#current
  }

  /** Takes the users and virtual hosts of these options. Throws `OPTION_…`. */
  setUsers(options: BrokerOptionsInput | undefined): void {
    this.#options = resolveBrokerOptions(options, defaultsForHeap())
    this.#current.setUsers(this.#options)
  }

  /** Loads the latest snapshot and starts the log. */
  async openReplica(replication: BrokerReplication): Promise<Replica<void>> {
    const { world, wal, onFailure, replica } = this.#setup
    this.#replica = await Replica.open<void>({
      ...replication,
      world,
      wal,
      stream: MQ_STREAM,
      snapshots: this.snapshots,
      machine: this,
      output: undefined,
      besideDurable: () => this.pages.sync(),
      pace: () => this.#paceReplay(),
      ...(onFailure && { onFailure }),
      ...(replica && { options: replica }),
    })
    return this.#replica
  }

  get diskShortage(): DiskShortage | undefined {
    return this.#disk.shortage
  }

  /** True while this server lacks disk space for the broker, whatever the other members have. */
  get isLowOnDisk(): boolean {
    return this.#lowOnDisk.size > Number(this.#lowOnDisk.has(OTHER_MEMBERS))
  }

  /** Measures free disk space now. Never rejects. */
  measureDisk(): Promise<void> {
    return this.#disk.poll()
  }

  /** Sets the addresses of the other cluster members that lack disk space. Publishers are blocked while there is any. */
  setMembersLowOnDisk(addresses: readonly string[]): void {
    const shortage = `the disk alarm is raised on ${addresses.join(', ')}`
    this.#setShortage(OTHER_MEMBERS, addresses.length > 0 ? shortage : undefined)
  }

  /** Deletes the page files that a crashed process left behind, and starts to watch disk space. */
  async startMonitoring(): Promise<void> {
    await this.pages.removeOrphans()
    this.#isMonitoring = true
    await this.#disk.poll()
  }

  /** Like `Replica.openSnapshot`. The page files that the snapshot refers to are kept until it is closed. */
  async openSnapshot(): Promise<OpenSnapshot | undefined> {
    // Before the snapshot is chosen, because the entries after it may delete its files.
    const release = this.pages.keepFiles()
    const references = new PageReferences()
    const locations: PageLocation[] = []
    let snapshot: OpenSnapshot | undefined
    try {
      snapshot = await this.#replica!.openSnapshot((chunk) => {
        for (const { location } of references.find(chunk)) locations.push(location)
      })
    } finally {
      if (!snapshot) release()
    }
    if (!snapshot) return undefined
    const { close } = snapshot
    locations.sort((a, b) => a.file - b.file || a.at - b.at)
    const extents = locations.map(({ file, ...range }) => ({ path: this.pages.pathOf(file), ...range }))
    const closeAll = (): Promise<void> => close().finally(release)
    return { ...snapshot, extents, close: closeAll, [Symbol.asyncDispose]: closeAll }
  }

  /** Replaces the current instance by one that has only the durable state: no deliveries and no transient queues. */
  reset(): void {
    const cursor = this.snapshot()
    const loader = this.restore()
    for (let chunk = cursor.next(COPY_CHUNK_BYTES); chunk; chunk = cursor.next(COPY_CHUNK_BYTES))
      loader.add(chunk)
    cursor.close()
    loader.finish()
  }

  /** Waits for the writes in flight, and closes the replica and the files. */
  async close(): Promise<void> {
    this.#current.stop()
    await this.#disk.close()
    await this.#replica?.close()
    // A snapshot that was being installed may have replaced the instance.
    this.#current.stop()
    this.#current.log.close()
    await this.pages.close()
  }

  // ReplicatedStateMachine

  apply(entry: Entry): void {
    this.#current.machine.apply(entry)
    // A leader has counted its entries when it proposed them.
    if (this.#isMonitoring && !this.#current.log.replica) this.#disk.wrote(entry.data.length)
  }

  snapshot(): SnapshotCursor {
    return this.#current.machine.snapshot()
  }

  restore(): SnapshotLoader {
    const next = this.#newInstance()
    const loader = next.machine.restore()
    return {
      add: (chunk) => loader.add(chunk),
      finish: () => {
        // The new state registers its pages first, so that the files that both states use are not deleted.
        loader.finish()
        this.#replaceWith(next)
      },
    }
  }

  digest(): number {
    return this.#current.machine.digest()
  }

  #newInstance(): BrokerInstance {
    const warn = (message: string): void => this.#warn(message)
    const instance = new BrokerInstance(this.#setup.world, this.pages, this.#options, warn)
    instance.maxImportedObjects = this.#setup.options?.maxObjects ?? instance.maxImportedObjects
    instance.measureDisk = () => this.#disk.poll()
    instance.log.onProposed = (bytes) => this.#disk.wrote(bytes)
    instance.log.onShortage = (isShort) => this.#writerIsShort(instance.log, isShort)
    return instance
  }

  #replaceWith(next: BrokerInstance): void {
    this.onReplacing()
    const previous = this.#current
    previous.stop()
    previous.log.close()
    previous.broker.discard()
    this.#current = next
    // The users may have changed while the snapshot was loaded.
    next.setUsers(this.#options)
    this.#lowOnDisk.delete(previous.log)
    if (this.#lowOnDisk.size > 0) next.broker.setAlarm(LOW_ON_DISK)
  }

  #writerIsShort(writer: object, isShort: boolean): void {
    const { world, folder } = this.#setup
    const shortage = isShort ? `there is no space to write in ${world.files.fullPath(folder)}` : undefined
    this.#setShortage(writer, shortage)
  }

  #setShortage(component: object, shortage: string | undefined): void {
    const wasLow = this.#lowOnDisk.size > 0
    if (shortage === undefined) this.#lowOnDisk.delete(component)
    else this.#lowOnDisk.add(component)
    const isLow = this.#lowOnDisk.size > 0
    if (isLow === wasLow) return
    this.#current.broker.setAlarm(isLow ? LOW_ON_DISK : undefined)
    if (isLow)
      this.#warn(
        `Publishers are blocked because the disk is nearly full: ${shortage}. Consume or purge queues, or free disk space.`,
      )
  }

  #warn(message: string): void {
    if (this.#setup.onWarning) this.#setup.onWarning(message)
    else warn(message, { type: 'FenbuBrokerWarning' })
  }

  /** Applies back-pressure to log replay, so that recovery stays within the memory budget. */
  async #paceReplay(): Promise<void> {
    const { memory } = this.#current.broker
    memory.trim()
    if (memory.isExhausted) await this.pages.caughtUp()
  }
}

const LOW_ON_DISK = 'low on disk'
/** The component of `#lowOnDisk` that stands for the other members of a cluster. */
const OTHER_MEMBERS = {}
