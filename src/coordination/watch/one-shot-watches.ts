import type { Paths, WatchEvent, WatchListener } from '../../protocols/zookeeper/index.ts'
import { notifyListener } from '../listeners.ts'
import type { WatchedPath } from './watch-batches.ts'

/**
 * ZooKeeper's watch lists: `data` for get or exists on a node, `exist` for exists on a missing node, `child` for
 * children.
 */
type OneShotKind = 'data' | 'exist' | 'child'

const FIRES: Readonly<Record<WatchEvent['type'], readonly OneShotKind[]>> = {
  created: ['data', 'exist'],
  'data-changed': ['data', 'exist'],
  deleted: ['data', 'exist', 'child'],
  'children-changed': ['child'],
}

/** A client's one-shot watches. Paths are the server's, including the chroot. */
export class OneShotWatches {
  readonly #kinds: Readonly<Record<OneShotKind, Map<string, Set<WatchListener>>>> = {
    data: new Map(),
    exist: new Map(),
    child: new Map(),
  }

  readonly #paths: Paths

  constructor(paths: Paths) {
    this.#paths = paths
  }

  /** A listener that is added twice for the same path and kind is called once, as in ZooKeeper's own client. */
  add(kind: OneShotKind, path: string, listener: WatchListener): void {
    const watches = this.#kinds[kind]
    const listeners = watches.get(path)
    if (listeners) listeners.add(listener)
    else watches.set(path, new Set([listener]))
  }

  /** Calls and removes the listeners that the event triggers, each once. */
  fire(type: WatchEvent['type'], path: string): void {
    this.#call({ type, path }, this.#take(type, path))
  }

  /** Calls and removes all listeners, each with the event that a change of its node would cause. */
  fireAll(): void {
    const types: readonly [OneShotKind, WatchEvent['type']][] = [
      ['data', 'data-changed'],
      ['exist', 'created'],
      ['child', 'children-changed'],
    ]
    const taken = types.map(([kind, type]) => ({ type, watches: [...this.#kinds[kind]] }))
    for (const [kind] of types) this.#kinds[kind].clear()
    for (const { type, watches } of taken)
      for (const [path, listeners] of watches) this.#call({ type, path }, listeners)
  }

  #call({ type, path }: WatchEvent, listeners: ReadonlySet<WatchListener>): void {
    const event = { type, path: this.#paths.outside(path) }
    for (const listener of listeners) notifyListener(listener, event)
  }

  #take(type: WatchEvent['type'], path: string): ReadonlySet<WatchListener> {
    const fired = new Set<WatchListener>()
    for (const kind of FIRES[type]) {
      const watches = this.#kinds[kind]
      for (const listener of watches.get(path) ?? []) fired.add(listener)
      watches.delete(path)
    }
    return fired
  }

  /** Removes a listener from all its watches, and returns their paths. */
  deleteListener(listener: WatchListener): string[] {
    const paths: string[] = []
    for (const watches of Object.values(this.#kinds)) {
      for (const [path, listeners] of watches) {
        if (!listeners.delete(listener)) continue
        if (listeners.size === 0) watches.delete(path)
        paths.push(path)
      }
    }
    return paths
  }

  has(path: string): boolean {
    return Object.values(this.#kinds).some((watches) => watches.has(path))
  }

  /** Removes the listeners of a path. */
  forget(path: string): void {
    for (const watches of Object.values(this.#kinds)) watches.delete(path)
  }

  *watched(): Generator<WatchedPath> {
    const { data, exist, child } = this.#kinds
    for (const path of data.keys()) yield ['data', path]
    for (const path of exist.keys()) yield ['exist', path]
    for (const path of child.keys()) yield ['children', path]
  }
}
