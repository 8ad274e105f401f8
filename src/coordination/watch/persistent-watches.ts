import { UserHook } from '../../platform/telemetry/index.ts'
import type { Paths, PersistentWatch, WatchEvent } from '../../protocols/zookeeper/index.ts'
import type { WatchBatch, WatchedPath } from './watch-batches.ts'

const LISTENER = new UserHook('the listener of a watch')

const KINDS = ['persistent', 'recursive'] as const

/** Watches, each with the cleanup function that runs when it ends. */
type Releases = Map<PersistentWatch, () => void>

/** A client's persistent watches. Paths are the server's, including the chroot. */
export class PersistentWatches {
  readonly #paths: Paths
  readonly #kinds: Readonly<Record<PersistentWatch['kind'], Map<string, Releases>>> = {
    persistent: new Map(),
    recursive: new Map(),
  }

  constructor(paths: Paths) {
    this.#paths = paths
  }

  /** `release` is called when the watch ends, for any reason. */
  add(watch: PersistentWatch, release: () => void): void {
    const watches = this.#kinds[watch.kind].get(watch.path)
    if (watches) watches.set(watch, release)
    else this.#kinds[watch.kind].set(watch.path, new Map([[watch, release]]))
  }

  /** Returns true if the watch existed and was the last of its kind on its path. */
  delete(watch: PersistentWatch): boolean {
    const watches = this.#kinds[watch.kind].get(watch.path)
    watches?.get(watch)?.()
    if (!watches?.delete(watch) || watches.size > 0) return false
    this.#kinds[watch.kind].delete(watch.path)
    return true
  }

  has(kind: PersistentWatch['kind'], path: string): boolean {
    return this.#kinds[kind].has(path)
  }

  /** Delivers an event to the watches that match it. */
  notify(type: WatchEvent['type'], path: string): void {
    this.#notify(this.#kinds.persistent.get(path), type, path)
    // A recursive watch gets the children's own created and deleted events instead.
    if (type === 'children-changed' || this.#kinds.recursive.size === 0) return
    for (const above of ancestry(path)) this.#notify(this.#kinds.recursive.get(above), type, path)
  }

  /**
   * Delivers `missed` to watches that were registered again after the server applied changes that the client did not
   * see.
   */
  missed(batch: WatchBatch): void {
    for (const kind of KINDS)
      for (const path of batch[kind]) this.#notify(this.#kinds[kind].get(path), 'missed', path)
  }

  /** Ends the watches of one path, or all. */
  end(path?: string): void {
    for (const watches of Object.values(this.#kinds))
      for (const at of path === undefined ? [...watches.keys()] : [path]) {
        const ended: Releases = watches.get(at) ?? new Map()
        watches.delete(at)
        for (const [watch, release] of ended) {
          release()
          watch.ended()
        }
      }
  }

  *watched(): Generator<WatchedPath> {
    for (const kind of KINDS) for (const path of this.#kinds[kind].keys()) yield [kind, path]
  }

  #notify(watches: Releases | undefined, type: WatchEvent['type'] | 'missed', path: string): void {
    if (watches === undefined) return
    const change = { type, path: this.#paths.outside(path) }
    for (const watch of watches.keys()) LISTENER.notify(watch.changed, change)
  }
}

/** `/a/b`, `/a`, `/`. */
function* ancestry(path: string): Generator<string> {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) yield path.slice(0, end)
  yield '/'
}
