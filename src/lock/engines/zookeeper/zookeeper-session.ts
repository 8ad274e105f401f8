import { hostname } from 'node:os'
import { isFenbuError, unlessCode } from '../../../base/index.ts'
import type { CoordinationClient, ZooKeeperEngine } from '../../../engines/index.ts'
import { type EntryEvent, lockError, type QueueEntry, type RecordStore } from '../../core/index.ts'
import type { Enqueued, LockSession } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { entriesOf, folderOf, type NodeEntry, nodePrefix } from './layout.ts'
import { NodeWatches } from './node-watches.ts'
import { ZooKeeperRecords } from './zookeeper-records.ts'

const EMPTY: Uint8Array = new Uint8Array(0)
/**
 * Attempts to create the parent. The server removes empty containers; more losses in a row mean that something else
 * deletes them.
 */
const FOLDERS_MAX = 5

/**
 * The standard ZooKeeper lock recipe: entries are ephemeral sequential znodes under the container znode of their queue.
 * A znode's `czxid` is its fencing token.
 */
export class ZooKeeperLockSession implements LockSession {
  readonly tokenDomain: string
  readonly records: RecordStore
  readonly #engine: ZooKeeperEngine
  readonly #root: string
  readonly #id: bigint
  readonly #watches: NodeWatches
  /** Path of each own entry; undefined while the outcome of its creation is unknown. */
  readonly #own = new Map<string, string | undefined>()
  /** The data of each entry, for `fenbu locks`. No client depends on it. */
  readonly #process = new TextEncoder().encode(`${hostname()}:${process.pid}`)
  #ttlMs: number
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

  async enqueue(queue: string, entry: QueueEntry): Promise<Enqueued> {
    const folder = folderOf(this.#root, queue)
    if (this.#own.has(entry.id)) {
      const found = await this.#find(folder, entry.id)
      if (found !== undefined) return found
    }
    for (let attempt = 0; attempt < FOLDERS_MAX; attempt++) {
      const enqueued = await this.#create(folder, entry)
      if (enqueued !== undefined) return enqueued
      await this.#createFolder(folder)
    }
    throw lockError('LOCK_UNREACHABLE', `${folder} was deleted ${FOLDERS_MAX} times while a lock was taken`)
  }

  async list(queue: string): Promise<readonly NodeEntry[]> {
    const folder = folderOf(this.#root, queue)
    const listed = await unlessCode(this.#client().children(folder), 'COORDINATION_NO_NODE')
    return entriesOf(folder, listed?.children ?? [])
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
    const path = this.#own.get(id)
    if (path !== undefined && this.#isAlive)
      await unlessCode(this.#client().set(path, this.#process), 'COORDINATION_NO_NODE')
  }

  async dequeue(queue: string, { id }: QueueEntry): Promise<void> {
    if (!this.#own.has(id) || !this.#isAlive) return
    if (this.#own.get(id) === undefined) await this.#find(folderOf(this.#root, queue), id)
    const path = this.#own.get(id)
    if (path !== undefined) await unlessCode(this.#client().delete(path), 'COORDINATION_NO_NODE')
    this.#own.delete(id)
  }

  async renew(): Promise<void> {
    // Replies arrive in order, so a second attempt could not overtake this one. The client replaces a silent connection.
    await this.#client().exists(this.#root, { timeoutMs: this.ttlMs, isRenewal: true })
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

  async close(): Promise<void> {
    const paths = [...this.#own.values()].filter((path) => path !== undefined)
    this.#own.clear()
    // The session may be shared and stay open, so its znodes are deleted explicitly.
    const deleting = Promise.allSettled(this.#isAlive ? paths.map((path) => this.#client().delete(path)) : [])
    if (this.#engine.client.state === 'connected') await deleting
    await this.#engine.close()
  }

  /** Pipelines the create and the listing. Returns undefined if the parent does not exist. */
  async #create(folder: string, entry: QueueEntry): Promise<Enqueued | undefined> {
    const client = this.#client()
    this.#own.set(entry.id, undefined)
    const creating = client.create(nodePrefix(folder, entry), this.#process, { mode: 'ephemeral-sequential' })
    // Deferred behind all creates of this tick: a fenbu server delays a write that has many reads ahead of it, which
    // costs another fsync.
    const listing = Promise.resolve().then(() => client.children(folder))
    const [created, listed] = await Promise.allSettled([creating, listing])
    if (created.status === 'rejected') {
      if (isFenbuError(created.reason) && created.reason.outcome === 'not-executed')
        this.#own.delete(entry.id)
      if (isFenbuError(created.reason, 'COORDINATION_NO_NODE')) return undefined
      throw created.reason
    }
    this.#own.set(entry.id, created.value.path)
    const { children } = listed.status === 'fulfilled' ? listed.value : await client.children(folder)
    return { entries: entriesOf(folder, children), token: created.value.stat.czxid }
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

  /** Looks for an entry whose create got no reply. */
  async #find(folder: string, id: string): Promise<Enqueued | undefined> {
    const client = this.#client()
    // The client may have reconnected to a server that has not applied the create yet.
    await client.sync(folder)
    const listed = await unlessCode(client.children(folder), 'COORDINATION_NO_NODE')
    const entries = entriesOf(folder, listed?.children ?? [])
    const path = entries.find((entry) => entry.id === id)?.path
    const stat = path && (await client.exists(path))
    if (!stat) return undefined
    this.#own.set(id, path)
    return { entries, token: stat.czxid }
  }

  get #isAlive(): boolean {
    return this.#engine.client.session?.id === this.#id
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
