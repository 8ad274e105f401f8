import type { CoordinationClient, OwnCallOptions, ZooKeeperEngine } from '../../../coordination/shared.ts'
import { abortable, BackgroundTask, isFenbuError, unlessCode } from '../../../platform/base/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import {
  type EntryEvent,
  lockError,
  type QueueEntry,
  type RecordStore,
  refusesTryLock,
} from '../../core/index.ts'
import type { Enqueued, EnqueueOptions, NotifyingSession, QueueView } from '../../session/lock-session.ts'
import { NODE_WORLD, PROCESS, taskWorldOf } from '../../world.ts'
import { firstOf } from '../first-event.ts'
import { SharedReads } from '../shared-reads.ts'
import { KnownListing, SHORT_QUEUE_MAX } from './known-listing.ts'
import { entriesOf, folderOf, type NodeEntry, nodePrefix } from './layout.ts'
import { NodeWatches } from './node-watches.ts'
import { ZooKeeperRecords } from './zookeeper-records.ts'

const EMPTY: Uint8Array = new Uint8Array(0)
/**
 * Attempts to create the parent. The server removes empty containers; more losses in a row mean that something else
 * deletes them.
 */
const FOLDERS_MAX = 5
/** First backoff after a closed session has failed to remove its entries, in ms. It grows to the session's timeout. */
const REMOVAL_BACKOFF_MS = 100

interface OwnEntry {
  readonly folder: string
  /** Undefined while the outcome of the creation is unknown. */
  path: string | undefined
  /** The last listing that had the entry, if that was long. */
  listing?: KnownListing | undefined
}

/**
 * The standard ZooKeeper lock recipe: entries are ephemeral sequential znodes under the container znode of their queue.
 * A znode's `czxid` is its fencing token.
 */
export class ZooKeeperLockSession implements NotifyingSession {
  readonly tokenDomain: string
  readonly records: RecordStore
  readonly #engine: ZooKeeperEngine
  readonly #root: string
  readonly #id: bigint
  readonly #watches: NodeWatches
  /** The entries that may exist, by id. */
  readonly #own = new Map<string, OwnEntry>()
  readonly #listings = new SharedReads((queue) => this.#listForWaiters(queue))
  readonly #currentListings = new SharedReads((queue) => this.list(queue, true))
  /** The data of each entry, for `fenbu locks`. No client depends on it. */
  readonly #process = new TextEncoder().encode(PROCESS)
  #ttlMs: number
  #isClosed = false
  #ended: (reason: Error) => void = () => {}

  constructor(
    engine: ZooKeeperEngine,
    root: string,
    tokenDomain: string,
    session: { readonly id: bigint; readonly timeoutMs: number },
  ) {
    this.#engine = engine
    this.records = new ZooKeeperRecords(engine.client)
    this.#root = root
    this.tokenDomain = tokenDomain
    this.#id = session.id
    this.#ttlMs = session.timeoutMs
    this.#watches = new NodeWatches(engine.client)
  }

  /**
   * The shortest timeout granted so far. Each server clamps the requested timeout to its own limits, and a new
   * ZooKeeper leader knows only the one that the session started with.
   */
  get ttlMs(): number {
    const { session } = this.#engine.client
    if (session?.id === this.#id) this.#ttlMs = Math.min(this.#ttlMs, session.timeoutMs)
    return this.#ttlMs
  }

  async enqueue(
    queue: string,
    entry: QueueEntry,
    { isTry, isParked }: EnqueueOptions = {},
  ): Promise<Enqueued> {
    const folder = folderOf(this.#root, queue)
    const own = this.#own.get(entry.id)
    if (own !== undefined) {
      const found = await find(this.#client(), entry.id, own)
      if (found !== undefined) return found
    }

    if (isTry) {
      const entries = await this.#currentListings.read(queue)
      if (refusesTryLock(entries, entry)) return { entries, token: undefined }
    }

    for (let attempt = 0; attempt < FOLDERS_MAX; attempt++) {
      const enqueued = await this.#create(queue, folder, entry, isParked?.() ?? false)
      if (enqueued !== undefined) return enqueued
      await this.#createFolder(folder)
    }
    throw lockError('LOCK_UNREACHABLE', `${folder} was deleted ${FOLDERS_MAX} times while a lock was taken`)
  }

  async list(queue: string, isCurrent = false): Promise<readonly NodeEntry[]> {
    // Without the sync, a follower could still list an entry whose removal another client has seen confirmed.
    if (isCurrent)
      return (await Promise.all([this.#client().sync(folderOf(this.#root, queue)), this.list(queue)]))[1]

    const folder = folderOf(this.#root, queue)
    const listed = await unlessCode(this.#client().children(folder), 'COORDINATION_NO_NODE')
    return entriesOf(folder, listed?.children ?? [])
  }

  async viewOf(queue: string, { id }: QueueEntry): Promise<QueueView> {
    return (await this.#own.get(id)?.listing?.viewOf(id)) ?? { entries: await this.#listings.read(queue) }
  }

  async waitFor(
    _queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries as readonly NodeEntry[], signal, ({ path }, wake) =>
      this.#watches.watch(path, event, signal, wake),
    )
  }

  async markGranted(_queue: string, { id }: QueueEntry): Promise<void> {
    const path = this.#own.get(id)?.path
    if (path !== undefined && this.#isAlive)
      await unlessCode(this.#client().set(path, this.#process), 'COORDINATION_NO_NODE')
  }

  dequeue(_queue: string, { id }: QueueEntry): Promise<void> {
    return this.#remove(id)
  }

  async renew(): Promise<void> {
    // Replies arrive in order, so a second attempt could not overtake this one. The client replaces a silent connection.
    const options: OwnCallOptions = { timeoutMs: this.ttlMs, isRenewal: true }
    await this.#client().exists(this.#root, options)
    // Throws if the reply belongs to a later session.
    this.#client()
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
    const unsubscribe = this.#engine.client.onState(() => {
      if (this.#isAlive) return
      unsubscribe()
      listener(this.#expiredError())
    })
  }

  onMove(listener: () => void): void {
    const unsubscribe = this.#engine.client.onState(() => (this.#isAlive ? listener() : unsubscribe()))
  }

  /** Other modules may share the ZooKeeper session and keep it open, so the entries do not expire and must be deleted. */
  async close(): Promise<void> {
    this.#isClosed = true
    const removing = this.#removeAll().catch(() => this.#removeInBackground())
    if (this.#engine.client.state === 'connected') await removing
    await this.#engine.close()
  }

  /** Repeats the removal until it succeeds or the ZooKeeper session has ended. */
  #removeInBackground(): void {
    const task = new BackgroundTask(taskWorldOf(NODE_WORLD), {
      run: (signal) => abortable(this.#removeAll(), signal),
      timeoutMs: this.#ttlMs,
      backoffMs: REMOVAL_BACKOFF_MS,
      backoffMsMax: this.#ttlMs,
      reporter: new TaskLog('removal of the entries of a closed lock session'),
    })
    task.wake()
  }

  async #removeAll(): Promise<void> {
    await Promise.all([...this.#own.keys()].map((id) => this.#remove(id)))
  }

  /** Also works after `close`. */
  async #remove(id: string): Promise<void> {
    const client = this.#engine.underlyingClient
    const own = this.#own.get(id)
    if (own === undefined || client.state === 'closed' || client.session?.id !== this.#id) return
    if (own.path === undefined) await find(client, id, own)
    if (own.path !== undefined) await unlessCode(client.delete(own.path), 'COORDINATION_NO_NODE')
    this.#own.delete(id)
  }

  /** Pipelines the create and the listing. Returns undefined if the parent does not exist. */
  async #create(
    queue: string,
    folder: string,
    entry: QueueEntry,
    isParked: boolean,
  ): Promise<Enqueued | undefined> {
    const client = this.#client()
    const own: OwnEntry = { folder, path: undefined }
    this.#own.set(entry.id, own)
    const creating = client.create(nodePrefix(folder, entry), this.#process, { mode: 'ephemeral-sequential' })
    // Deferred behind all creates of this tick: a fenbu server delays a write that has many reads ahead of it, which
    // costs another fsync.
    const listing = isParked ? undefined : this.#listings.read(queue)
    const [created, listed] = await Promise.allSettled([creating, listing])
    if (created.status === 'rejected') {
      if (isFenbuError(created.reason) && created.reason.outcome === 'not-executed')
        this.#own.delete(entry.id)
      if (isFenbuError(created.reason, 'COORDINATION_NO_NODE')) return undefined
      throw created.reason
    }
    own.path = created.value.path
    const entries = listed.status === 'fulfilled' ? listed.value : await this.#listings.read(queue)
    return { entries, token: created.value.stat.czxid }
  }

  /** Lists the queue, and keeps a long listing for the next reads of the session's entries in it. */
  async #listForWaiters(queue: string): Promise<readonly NodeEntry[]> {
    const entries = await this.list(queue)
    const exists = async (path: string): Promise<boolean> => Boolean(await this.#client().exists(path))
    const listing = entries.length > SHORT_QUEUE_MAX ? new KnownListing(entries, exists) : undefined
    for (const { id } of entries) {
      const own = this.#own.get(id)
      if (own !== undefined) own.listing = listing
    }
    return entries
  }

  /** Creates a container znode, which the server removes some time after its last child. */
  async #createFolder(folder: string): Promise<void> {
    const creating = this.#client().create(folder, EMPTY, { mode: 'container' })
    try {
      await unlessCode(creating, 'COORDINATION_NODE_EXISTS')
    } catch (cause) {
      if (!isFenbuError(cause, 'COORDINATION_NO_NODE')) throw cause
      // The root was deleted, and the token domain with it. A new session creates both again.
      const reason = lockError('LOCK_LOST', `${this.#engine.url}: ${this.#root} was deleted`, { cause })
      this.#ended(reason)
      throw reason
    }
  }

  get #isAlive(): boolean {
    return !this.#isClosed && this.#engine.client.session?.id === this.#id
  }

  /**
   * Returns the client, or throws if its session has changed. A call made at once is sent in this session or not at
   * all.
   */
  #client(): CoordinationClient {
    if (!this.#isAlive) throw this.#expiredError()
    return this.#engine.client
  }

  #expiredError(): Error {
    return lockError('LOCK_LOST', `${this.#engine.url}: the session 0x${this.#id.toString(16)} has expired`)
  }
}

/** Looks for an entry whose create got no reply, and records its path. */
async function find(client: CoordinationClient, id: string, own: OwnEntry): Promise<Enqueued | undefined> {
  // The client may have reconnected to a server that has not applied the create yet.
  await client.sync(own.folder)
  const listed = await unlessCode(client.children(own.folder), 'COORDINATION_NO_NODE')
  const entries = entriesOf(own.folder, listed?.children ?? [])
  const path = entries.find((entry) => entry.id === id)?.path
  const stat = path && (await client.exists(path))
  if (!stat) return undefined
  own.path = path
  return { entries, token: stat.czxid }
}
