import type {
  ClientWatch,
  Paths,
  PersistentWatch,
  WatchEvent,
  WatchListener,
} from '../../protocols/zookeeper/index.ts'
import { OneShotWatches } from './one-shot-watches.ts'
import { PersistentWatches } from './persistent-watches.ts'
import { type WatchBatch, type WatchedPath, watchBatches } from './watch-batches.ts'

/**
 * All watches of a client. Servers keep watches per connection, so the client registers them again after each
 * reconnect. Paths are the server's, including the chroot.
 */
export class Watches {
  readonly #oneShot: OneShotWatches
  readonly #persistent: PersistentWatches
  /** The parent for which the previous event synthesized `children-changed`. */
  #notifiedParent: string | undefined

  constructor(paths: Paths) {
    this.#oneShot = new OneShotWatches(paths)
    this.#persistent = new PersistentWatches(paths)
  }

  /** A watch on a missing node waits for its creation. */
  addOneShot({ kind, path, listener }: ClientWatch, nodeExists: boolean): void {
    this.#oneShot.add(nodeExists ? kind : 'exist', path, listener)
  }

  /** `release` is called when the watch ends, for any reason. */
  addPersistent(watch: PersistentWatch, release: () => void): void {
    this.#persistent.add(watch, release)
  }

  /**
   * True if a persistent watch on the node delivers every event of this one-shot watch. The one-shot watch must then
   * not be sent: up to 3.8, ZooKeeper keeps only the last kind of watch for each path and connection (ZOOKEEPER-4466).
   */
  covers({ path }: Pick<ClientWatch, 'path'>): boolean {
    return this.#persistent.has('persistent', path) || this.#persistent.has('recursive', path)
  }

  /** True if, for the same reason, this watch may have replaced a recursive watch on the server. */
  replaces({ kind, path }: PersistentWatch): boolean {
    return kind === 'persistent' && this.#persistent.has('recursive', path)
  }

  /** Returns true if the server's watch is no longer needed. */
  delete(watch: PersistentWatch): boolean {
    return this.#persistent.delete(watch)
  }

  /** Removes a listener from all its one-shot watches, and returns their paths. */
  deleteListener(listener: WatchListener): string[] {
    return this.#oneShot.deleteListener(listener)
  }

  /** True if the path has a watch of any kind. */
  has(path: string): boolean {
    return this.#oneShot.has(path) || this.covers({ path })
  }

  /** Delivers one event from the server to all watches that match it. */
  fire(type: WatchEvent['type'], path: string): void {
    const isDuplicate = type === 'children-changed' && path === this.#notifiedParent
    this.#notifiedParent = undefined
    if (isDuplicate) return
    this.#notify(type, path)
    if (type !== 'created' && type !== 'deleted') return
    const parent = path.slice(0, path.lastIndexOf('/')) || '/'
    if (!this.#persistent.has('recursive', parent)) return
    // A server that keeps one kind of watch sends no event for the parent. Other servers send it next, and it is
    // skipped.
    this.#notifiedParent = parent
    this.#notify('children-changed', parent)
  }

  #notify(type: WatchEvent['type'], path: string): void {
    this.#persistent.notify(type, path)
    this.#oneShot.fire(type, path)
  }

  /** Called when a server at `zxid` has registered the batch, which was sent with the relative zxid `seen`. */
  set(batch: WatchBatch, seen: bigint, zxid: bigint): void {
    if (zxid !== seen) this.#persistent.missed(batch)
    // A server that is behind `seen` has lost history, so every watch may have missed a change.
    if (zxid < seen) this.#oneShot.fireAll()
  }

  /** Removes all watches of a path. One-shot listeners are not called. */
  forget(path: string): void {
    this.#oneShot.forget(path)
    this.#persistent.end(path)
  }

  /** Ends the persistent watches when the client closes. */
  end(): void {
    this.#persistent.end()
  }

  /** The setWatches packets for all watches, or for those of one path. */
  batches(path?: string): Generator<WatchBatch> {
    return watchBatches(this.#watched(path))
  }

  *#watched(only: string | undefined): Generator<WatchedPath> {
    for (const watches of [this.#oneShot, this.#persistent])
      for (const each of watches.watched()) if (only === undefined || each[1] === only) yield each
  }
}
