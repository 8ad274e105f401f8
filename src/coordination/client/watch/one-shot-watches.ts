import type { Paths, WatchEvent, WatchListener } from '../../core/index.ts'
import { callListener } from '../listeners.ts'
import type { WatchedPath } from './watch-batches.ts'

/** How a watch was set: by get or by exists of a node, by exists of none, by children. */
type OneShotKind = 'data' | 'exist' | 'child'

const FIRES: Readonly<Record<WatchEvent['type'], readonly OneShotKind[]>> = {
  created: ['data', 'exist'],
  'data-changed': ['data', 'exist'],
  deleted: ['data', 'exist', 'child'],
  'children-changed': ['child'],
}

/** The watches of a client that fire once. Paths are the server's, with the chroot. */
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

  /** The same listener twice on the same list of a node is called once, as with ZooKeeper's own client. */
  add(kind: OneShotKind, path: string, listener: WatchListener): void {
    const watches = this.#kinds[kind]
    const listeners = watches.get(path)
    if (listeners) listeners.add(listener)
    else watches.set(path, new Set([listener]))
  }

  /** Calls, once, and forgets the listeners of what happened to a node. */
  fire(type: WatchEvent['type'], path: string): void {
    this.#call({ type, path }, this.#take(type, path))
  }

  /** Calls and forgets all listeners, with the event that each would see if its node had changed. */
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
    for (const listener of listeners) callListener(listener, event)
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

  /** Forgets the listeners of a path. */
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
