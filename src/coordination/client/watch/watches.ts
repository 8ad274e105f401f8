import type { ClientWatch, Paths, PersistentWatch, WatchEvent } from '../../core/index.ts'
import { OneShotWatches } from './one-shot-watches.ts'
import { PersistentWatches } from './persistent-watches.ts'
import { type WatchBatch, type WatchedPath, watchBatches } from './watch-batches.ts'

/**
 * What a client watches. The server keeps it per connection, so this side remembers it and registers it again on every
 * new one. Paths are the server's, with the chroot.
 */
export class Watches {
  readonly #oneShot: OneShotWatches
  readonly #persistent: PersistentWatches
  /** The node whose list of children was said to have changed by the event before. */
  #notifiedParent: string | undefined

  constructor(paths: Paths) {
    this.#oneShot = new OneShotWatches(paths)
    this.#persistent = new PersistentWatches(paths)
  }

  /** `isThere`: whether the node is; a watch of one that is not waits for it. */
  addOneShot({ kind, path, listener }: ClientWatch, nodeExists: boolean): void {
    this.#oneShot.add(nodeExists ? kind : 'exist', path, listener)
  }

  /** `release` is called when the watch is ended, by whomever. */
  addPersistent(watch: PersistentWatch, release: () => void): void {
    this.#persistent.add(watch, release)
  }

  /**
   * Whether a persistent watch of the node tells of all that a one-shot one would. The server must not be asked for the
   * latter then: up to 3.8, ZooKeeper keeps one kind of watch for each path and connection, the last (ZOOKEEPER-4466).
   */
  covers({ path }: ClientWatch): boolean {
    return this.#persistent.has('persistent', path) || this.#persistent.has('recursive', path)
  }

  /** Whether, for the same reason, a server may have taken this watch in place of one of all that is below the node. */
  replaces({ kind, path }: PersistentWatch): boolean {
    return kind === 'persistent' && this.#persistent.has('recursive', path)
  }

  /** Returns whether the server need not keep it any longer. */
  delete(watch: PersistentWatch): boolean {
    return this.#persistent.delete(watch)
  }

  /** Something happened to a node: one event for all watches that meet it. */
  fire(type: WatchEvent['type'], path: string): void {
    const isDuplicate = type === 'children-changed' && path === this.#notifiedParent
    this.#notifiedParent = undefined
    if (isDuplicate) return
    this.#notify(type, path)
    if (type !== 'created' && type !== 'deleted') return
    const parent = path.slice(0, path.lastIndexOf('/')) || '/'
    if (!this.#persistent.has('recursive', parent)) return
    // A server that keeps one kind of watch does not tell of the list; one that does tells of it next.
    this.#notifiedParent = parent
    this.#notify('children-changed', parent)
  }

  #notify(type: WatchEvent['type'], path: string): void {
    this.#persistent.notify(type, path)
    this.#oneShot.fire(type, path)
  }

  /** The batch was set by a server that had applied `zxid`; it was asked for with what happened since `seen`. */
  set(batch: WatchBatch, seen: bigint, zxid: bigint): void {
    if (zxid !== seen) this.#persistent.missed(batch)
    // A server whose history ends before what was seen has lost some: every watch may have missed something.
    if (zxid < seen) this.#oneShot.fireAll()
  }

  /** Forgets all watches of a path, without a word to those that fire once. */
  forget(path: string): void {
    this.#oneShot.forget(path)
    this.#persistent.end(path)
  }

  /** The client is closed. */
  end(): void {
    this.#persistent.end()
  }

  /** Everything, or what is at one path, as packets that register it. */
  batches(path?: string): Generator<WatchBatch> {
    return watchBatches(this.#watched(path))
  }

  *#watched(only: string | undefined): Generator<WatchedPath> {
    for (const watches of [this.#oneShot, this.#persistent])
      for (const each of watches.watched()) if (only === undefined || each[1] === only) yield each
  }
}
