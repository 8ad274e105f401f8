import { HASHED_CHARS_MAX } from './hash.ts'
import type { NodeChange } from './output.ts'
import type { AclList, Identities } from './tree/acl-table.ts'
import { PERMISSION } from './wire/acl.ts'
import { EVENT_TYPE, type EventType } from './wire/watch-event.ts'

/** Whoever watches; an event goes to those who may read the node. */
export interface WatcherIdentity {
  readonly identities: Identities
}

/** An event, and who hears of it: everybody in any of the lists who may read the node, once. */
export interface Firing<Watcher> {
  readonly type: EventType
  readonly path: string
  readonly acl: AclList
  /** Not empty. Those of watches that stay are the lists themselves, which go on changing. */
  readonly lists: readonly ReadonlySet<Watcher>[]
}

/** Where events go: all watchers of one event at once, so that it is encoded once. */
export interface WatchOutput<Watcher> {
  fired(firing: Firing<Watcher>): void
}

/** Who hears of it. */
export function recipientsOf<Watcher extends WatcherIdentity>({
  acl,
  lists,
}: Firing<Watcher>): ReadonlySet<Watcher> {
  const watchers = lists.length === 1 ? lists[0]! : new Set(lists.flatMap((list) => [...list]))
  return acl.anyone & PERMISSION.READ ? watchers : new Set([...watchers].filter((one) => mayRead(acl, one)))
}

/** Whether one of them does. */
export function isFor<Watcher extends WatcherIdentity>(
  { acl, lists }: Firing<Watcher>,
  watcher: Watcher,
): boolean {
  return lists.some((list) => list.has(watcher)) && mayRead(acl, watcher)
}

/** A list of watches: the one-shot ones of nodes and of children, and those that stay, of a node or of all below it. */
export type WatchKind = 'data' | 'children' | 'persistent' | 'recursive'

/**
 * The watches of this server's connections. Local: they are not replicated and die with their connection. However many
 * watches of one connection meet a change, it gets one event.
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
   * A node changed: fires its own watches, then those of its parent's list of children. The watch of someone who
   * may not read the node is used up without an event, which would tell that the node exists.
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

  /** Those of the node and of every node above it. */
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

  /** The connection is gone, and its watches with it. */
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

  /** One that is watched in several ways counts for each of them. */
  get pathCount(): number {
    return this.#all.reduce((sum, table) => sum + table.pathCount, 0)
  }

  /** One that is watched in several ways comes for each of them. */
  *byPath(): Generator<readonly [path: string, watchers: Iterable<Watcher>]> {
    for (const table of this.#all) yield* table.byPath()
  }

  /** One that watches in several ways comes for each of them. */
  *byWatcher(): Generator<readonly [watcher: Watcher, paths: Iterable<string>]> {
    for (const table of this.#all) yield* table.byWatcher()
  }

  /** About the memory of all watches. */
  get bytes(): number {
    return this.#all.reduce((sum, table) => sum + table.bytes, 0)
  }

  /** Whose watches take most; undefined if nobody watches. */
  largestWatcher(): Watcher | undefined {
    let found: Watcher | undefined
    let most = 0
    for (const watcher of this.#all.flatMap((table) => [...table.watchers()])) {
      const bytes = this.bytesOf(watcher)
      if (bytes > most) [found, most] = [watcher, bytes]
    }
    return found
  }

  /** About the memory that a connection's watches take. */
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

/** Each level at which a recursive watch may stand costs every change below it another pass over its path. */
const RECURSIVE_LEVELS_MAX = 32

export function isTooDeepForRecursiveWatch(path: string): boolean {
  return path.split('/', RECURSIVE_LEVELS_MAX + 2).length > RECURSIVE_LEVELS_MAX + 1
}

const NO_LISTS: readonly undefined[] = []

function mayRead(acl: AclList, { identities }: WatcherIdentity): boolean {
  return acl.permits(PERMISSION.READ, identities)
}

/** What one watch takes beside its path: a place in two tables. */
const WATCH_OVERHEAD_BYTES = 200
/** Paths that are not hashed cost time by their number: so they count for much, and few of them fit. */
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

  /** The watchers of a path, which are so no longer. */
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
