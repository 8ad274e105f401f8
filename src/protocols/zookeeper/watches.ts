import { HASHED_CHARS_MAX } from './hash.ts'
import type { AclList, Identities } from './tree/acl-table.ts'
import { PERMISSION } from './wire/acl.ts'
import { type ChangeType, EVENT_TYPE, type EventType } from './wire/watch-event.ts'
import type { Zxid } from './zxid.ts'

/** One change of the tree, with the ACLs that determine which watchers may see it. */
export interface NodeChange {
  readonly type: ChangeType
  readonly path: string
  readonly zxid: Zxid
  /** The node's ACL, also after a delete. */
  readonly acl: AclList
  /** The parent's ACL, for a create or a delete. */
  readonly parentAcl: AclList | undefined
}

/** A watcher. It receives an event only if it may read the node. */
export interface WatcherIdentity {
  readonly identities: Identities
}

/** An event and its watchers. Each watcher in any of the lists receives it once, if it may read the node. */
export interface Firing<Watcher> {
  readonly type: EventType
  readonly path: string
  readonly acl: AclList
  /** Never empty. The lists of persistent watches are live sets, not copies. */
  readonly lists: readonly ReadonlySet<Watcher>[]
}

/** Receives each event with all its watchers, so that it is encoded once. */
export interface WatchOutput<Watcher> {
  fired(firing: Firing<Watcher>): void
}

/** The watchers that receive an event. */
export function recipientsOf<Watcher extends WatcherIdentity>({
  acl,
  lists,
}: Firing<Watcher>): ReadonlySet<Watcher> {
  const watchers = lists.length === 1 ? lists[0]! : new Set(lists.flatMap((list) => [...list]))
  return acl.anyone & PERMISSION.READ ? watchers : new Set([...watchers].filter((one) => mayRead(acl, one)))
}

/** True if the watcher receives the event. */
export function isFor<Watcher extends WatcherIdentity>(
  { acl, lists }: Firing<Watcher>,
  watcher: Watcher,
): boolean {
  return lists.some((list) => list.has(watcher)) && mayRead(acl, watcher)
}

/** The kinds of watch: one-shot on data or on children, and persistent on a node or on a subtree. */
export type WatchKind = 'data' | 'children' | 'persistent' | 'recursive'

/**
 * The watches of this server's connections. They are not replicated and end with their connection. A connection gets
 * one event per change, however many of its watches match.
 */
export class Watches<Watcher extends WatcherIdentity> {
  readonly #tables: Readonly<Record<WatchKind, WatchTable<Watcher>>> = {
    data: new WatchTable(),
    children: new WatchTable(),
    persistent: new WatchTable(),
    recursive: new WatchTable(),
  }
  readonly #all: readonly WatchTable<Watcher>[] = Object.values(this.#tables)
  readonly #output: WatchOutput<Watcher>

  constructor(output: WatchOutput<Watcher>) {
    this.#output = output
  }

  add(kind: WatchKind, path: string, watcher: Watcher): void {
    this.#tables[kind].add(path, watcher)
  }

  has(kind: WatchKind, path: string, watcher: Watcher): boolean {
    return this.#tables[kind].of(path)?.has(watcher) === true
  }

  delete(kind: WatchKind, path: string, watcher: Watcher): void {
    this.#tables[kind].delete(path, watcher)
  }

  /**
   * Fires the watches on a changed node, then those on its parent's children. A one-shot watch of a client that may not
   * read the node is consumed without an event, which would reveal that the node exists.
   */
  changed({ type, path, acl, parentAcl }: NodeChange): void {
    const { data, children, persistent } = this.#tables
    this.#fire(type, path, acl, [
      data.take(path),
      type === EVENT_TYPE.DELETED ? children.take(path) : undefined,
      persistent.of(path),
      ...this.#recursiveOf(path),
    ])
    if (parentAcl === undefined) return
    const parent = path.slice(0, path.lastIndexOf('/')) || '/'
    const lists = [children.take(parent), persistent.of(parent)]
    this.#fire(EVENT_TYPE.CHILDREN_CHANGED, parent, parentAcl, lists)
  }

  /** The recursive watches on the node and its ancestors. */
  #recursiveOf(path: string): readonly (ReadonlySet<Watcher> | undefined)[] {
    const { recursive } = this.#tables
    if (recursive.count === 0) return NO_LISTS
    const found = [recursive.of(path), path === '/' ? undefined : recursive.of('/')]
    let end = path.indexOf('/', 1)
    for (let level = 1; level <= RECURSIVE_LEVELS_MAX && end > 0; level++) {
      found.push(recursive.of(path.slice(0, end)))
      end = path.indexOf('/', end + 1)
    }
    return found
  }

  /** Removes all watches of a closed connection. */
  remove(watcher: Watcher): void {
    for (const table of this.#all) table.remove(watcher)
  }

  /** Pairs of path and connection. */
  get count(): number {
    return this.#all.reduce((sum, table) => sum + table.count, 0)
  }

  get watcherCount(): number {
    return new Set(this.#all.flatMap((table) => [...table.watchers()])).size
  }

  /** A path counts once for each kind of watch on it. */
  get pathCount(): number {
    return this.#all.reduce((sum, table) => sum + table.pathCount, 0)
  }

  /** A path appears once for each kind of watch on it. */
  *byPath(): Generator<readonly [path: string, watchers: Iterable<Watcher>]> {
    for (const table of this.#all) yield* table.byPath()
  }

  /** A watcher appears once for each kind of watch that it has. */
  *byWatcher(): Generator<readonly [watcher: Watcher, paths: Iterable<string>]> {
    for (const table of this.#all) yield* table.byWatcher()
  }

  /** Approximate memory of all watches. */
  get bytes(): number {
    return this.#all.reduce((sum, table) => sum + table.bytes, 0)
  }

  /** The watcher whose watches use the most memory, if there is any. */
  largestWatcher(): Watcher | undefined {
    let found: Watcher | undefined
    let most = 0
    for (const watcher of this.#all.flatMap((table) => [...table.watchers()])) {
      const bytes = this.bytesOf(watcher)
      if (bytes > most) [found, most] = [watcher, bytes]
    }
    return found
  }

  /** Approximate memory of one connection's watches. */
  bytesOf(watcher: Watcher): number {
    return this.#all.reduce((sum, table) => sum + table.bytesOf(watcher), 0)
  }

  #fire(
    type: EventType,
    path: string,
    acl: AclList,
    found: readonly (ReadonlySet<Watcher> | undefined)[],
  ): void {
    const lists = found.filter((list) => list !== undefined)
    if (lists.length > 0) this.#output.fired({ type, path, acl, lists })
  }
}

/** Maximum depth of a recursive watch. Each level costs every change below it another pass over its path. */
const RECURSIVE_LEVELS_MAX = 32

export function isTooDeepForRecursiveWatch(path: string): boolean {
  return path.split('/', RECURSIVE_LEVELS_MAX + 2).length > RECURSIVE_LEVELS_MAX + 1
}

const NO_LISTS: readonly undefined[] = []

function mayRead(acl: AclList, { identities }: WatcherIdentity): boolean {
  return acl.permits(PERMISSION.READ, identities)
}

/** Memory of a watch in addition to its path: an entry in two tables. */
const WATCH_OVERHEAD_BYTES = 200
/** Paths that V8 does not hash are looked up linearly, so each is charged heavily to keep their number low. */
const UNHASHED_WATCH_BYTES = 2 * 2 ** 20

interface WatchedPaths {
  readonly paths: Set<string>
  bytes: number
}

class WatchTable<Watcher extends object> {
  readonly #watchers = new Map<string, Set<Watcher>>()
  readonly #watched = new Map<Watcher, WatchedPaths>()
  count = 0
  bytes = 0

  watchers(): Iterable<Watcher> {
    return this.#watched.keys()
  }

  get pathCount(): number {
    return this.#watchers.size
  }

  byPath(): Iterable<readonly [string, Iterable<Watcher>]> {
    return this.#watchers
  }

  *byWatcher(): Generator<readonly [Watcher, Iterable<string>]> {
    for (const [watcher, { paths }] of this.#watched) yield [watcher, paths]
  }

  add(path: string, watcher: Watcher): void {
    const watchers = entryOf(this.#watchers, path, () => new Set<Watcher>())
    if (watchers.has(watcher)) return
    watchers.add(watcher)
    const watched = entryOf(this.#watched, watcher, () => ({ paths: new Set<string>(), bytes: 0 }))
    watched.paths.add(path)
    watched.bytes += bytesOfWatch(path)
    this.bytes += bytesOfWatch(path)
    this.count += 1
  }

  bytesOf(watcher: Watcher): number {
    return this.#watched.get(watcher)?.bytes ?? 0
  }

  of(path: string): ReadonlySet<Watcher> | undefined {
    return this.#watchers.get(path)
  }

  delete(path: string, watcher: Watcher): void {
    const watchers = this.#watchers.get(path)
    if (!watchers?.delete(watcher)) return
    if (watchers.size === 0) this.#watchers.delete(path)
    this.#forget(watcher, path)
    this.count -= 1
  }

  /** Removes and returns the watchers of a path. */
  take(path: string): Set<Watcher> | undefined {
    const watchers = this.#watchers.get(path)
    if (watchers === undefined) return undefined
    this.#watchers.delete(path)
    for (const watcher of watchers) this.#forget(watcher, path)
    this.count -= watchers.size
    return watchers
  }

  remove(watcher: Watcher): void {
    const watched = this.#watched.get(watcher)
    if (watched === undefined) return
    this.#watched.delete(watcher)
    for (const path of watched.paths) {
      const watchers = this.#watchers.get(path)
      watchers?.delete(watcher)
      if (watchers?.size === 0) this.#watchers.delete(path)
    }
    this.count -= watched.paths.size
    this.bytes -= watched.bytes
  }

  #forget(watcher: Watcher, path: string): void {
    const watched = this.#watched.get(watcher)
    if (watched === undefined) return
    watched.paths.delete(path)
    watched.bytes -= bytesOfWatch(path)
    this.bytes -= bytesOfWatch(path)
    if (watched.paths.size === 0) this.#watched.delete(watcher)
  }
}

function bytesOfWatch(path: string): number {
  return path.length * 2 + (path.length > HASHED_CHARS_MAX ? UNHASHED_WATCH_BYTES : WATCH_OVERHEAD_BYTES)
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  let value = map.get(key)
  if (value === undefined) {
    value = make()
    map.set(key, value)
  }
  return value
}
