import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../../../protocols/consensus/index.ts'
import type { ApType } from '../../../../protocols/data-sets/index.ts'
import {
  compareKeys,
  type DataRecord,
  EMPTY_VECTOR,
  includes,
  joined,
  type KeyRange,
  type Page,
  pageOf,
  sequenceIn,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import { type ApMerge, type ApUpdate, readApCommands } from './commands.ts'
import { type ApEntry, isTombstone, winnerOf } from './entry.ts'
import { apLoader, apSnapshot } from './snapshot.ts'
import { ApState } from './state.ts'

/** The result of a client's write. */
export interface ApResult {
  /** The writes that a replica must have to show this one. */
  readonly dots: VersionVector
  /** A counter's new value. For the other types, 1 if the key had a value before and 0 if not. */
  readonly value: number
}

export interface ApOutput {
  /** Reports an applied command. `result` is undefined for a merge, and for an increment that would overflow. */
  applied(ticket: number, result: ApResult | undefined): void
}

/**
 * One replica of all AP data sets, as a state machine on the server's own log. A command is applied only once it is
 * durable, so clients and peers never see a dot that a crash could give to another write.
 *
 * Every key is a multi-value register: a write supersedes the entries that its replica holds, and concurrent entries
 * stay side by side. The four CRDTs differ in how they read them. A counter adds up one running total for each replica.
 * A set has an element while any entry is not a tombstone (add wins). A register and a map show the last writer.
 */
export class ApMachine implements ReplicatedStateMachine<ApOutput> {
  readonly level = 1
  #state = new ApState()

  get state(): ApState {
    return this.#state
  }

  get(name: string, crdt: ApType, key: string): Page {
    const siblings = this.#state.siblings(name, crdt, key)
    const value = crdt === 'counter' ? String(sumOf(siblings)) : winnerOf(siblings)?.value
    return { records: value === undefined ? [] : [{ key, value, version: 0 }], hasMore: false, version: 0 }
  }

  list(name: string, crdt: ApType, range: KeyRange): Page {
    return pageOf(this.#inRange(name, crdt, range), range.limit, 0)
  }

  apply({ data }: Pick<Entry, 'data'>, out: ApOutput): void {
    readApCommands(data, (ticket, command) => {
      if (command.type === 'merge') this.#merge(command)
      out.applied(ticket, command.type === 'update' ? this.#update(command) : undefined)
    })
  }

  snapshot(): SnapshotCursor {
    return apSnapshot(this.#state)
  }

  restore(): SnapshotLoader {
    return apLoader((state) => {
      this.#state = state
    })
  }

  digest(): number {
    return this.#state.digest
  }

  *#inRange(name: string, crdt: ApType, { prefix, after }: KeyRange): Generator<DataRecord> {
    const from = compareKeys(after, prefix) > 0 ? after : prefix
    for (const siblings of this.#state.set(name, crdt)?.keys.from(from) ?? []) {
      const { key } = siblings[0]!
      if (!key.startsWith(prefix)) return
      const winner = winnerOf(siblings)
      if (winner && key !== after) yield { key, value: winner.value, version: 0 }
    }
  }

  #update(update: ApUpdate): ApResult | undefined {
    const siblings = this.#state.siblings(update.set, update.crdt, update.key)
    if (update.crdt === 'counter') return this.#increment(update, siblings)
    const existed = winnerOf(siblings) === undefined ? 0 : 1
    // There is nothing to delete here, but a replica that lags behind this one may still have a value.
    if (update.value === '' && existed === 0) return { dots: this.#state.vector, value: 0 }
    return { dots: this.#write(update, update.value, siblings), value: existed }
  }

  #increment(update: ApUpdate, siblings: readonly ApEntry[]): ApResult | undefined {
    const own = siblings.filter(({ replica }) => replica === update.replica)
    const by = Number(update.value)
    const total = sumOf(own) + by
    const value = sumOf(siblings) + by
    if (!Number.isSafeInteger(total) || !Number.isSafeInteger(value)) return undefined
    return { dots: this.#write(update, String(total), own), value }
  }

  #write(update: ApUpdate, value: string, superseded: readonly ApEntry[]): VersionVector {
    const state = this.#state
    const { replica, set, crdt, key, wallMs, convergeMs } = update
    const sequence = sequenceIn(state.vector, replica) + 1
    let context = EMPTY_VECTOR
    for (const entry of superseded) context = joined(context, [entry, ...entry.context])
    this.#add({ replica, sequence, set, crdt, key, value, context, wallMs, convergeMs })
    const dots = [{ replica, sequence }]
    state.vector = joined(state.vector, dots)
    return dots
  }

  #merge({ purged, entries, removals, vector }: ApMerge): void {
    const state = this.#state
    state.purged = joined(state.purged, purged)
    // An entry that the vector includes is already here, or was deleted and must not come back.
    for (const entry of entries) if (!includes(state.vector, entry) && !state.entryAt(entry)) this.#add(entry)
    for (const dot of removals) {
      const entry = state.entryAt(dot)
      if (entry === undefined) continue
      state.remove(entry)
      if (isTombstone(entry)) state.purged = joined(state.purged, [entry, ...entry.context])
    }
    state.vector = joined(state.vector, vector)
  }

  #add(entry: ApEntry): void {
    const state = this.#state
    const before = state.siblings(entry.set, entry.crdt, entry.key)
    if (before.some(({ context }) => includes(context, entry))) return
    state.add(entry)
    for (const sibling of before) if (includes(entry.context, sibling)) state.remove(sibling)
    const set = state.set(entry.set, entry.crdt)!
    set.convergeMs = entry.convergeMs
    if (entry.crdt !== 'register' && entry.crdt !== 'map') return
    const after = set.keys.get(entry.key)!
    const winner = winnerOf(after)
    for (const candidate of [entry, winnerOf(before)])
      if (candidate && candidate !== winner && !isTombstone(candidate) && after.includes(candidate))
        set.discardedWrites++
  }
}

function sumOf(entries: readonly ApEntry[]): number {
  return entries.reduce((sum, { value }) => sum + Number(value), 0)
}
