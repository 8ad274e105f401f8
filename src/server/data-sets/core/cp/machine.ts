import { errorMessage } from '../../../../platform/base/index.ts'
import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../../../protocols/consensus/index.ts'
import {
  type CpCommand,
  compareKeys,
  cpCommandCodec,
  DATA_KINDS,
  type DataKind,
  decodeOperations,
  type KeyRange,
  type Page,
  pageOf,
  TTL_MS_MAX,
  type WriteOperation,
  type WriteResult,
} from '../../../../protocols/data-sets/index.ts'
import { readCommands } from '../command-entry.ts'
import { ChangeHistory } from './history.ts'
import { cpLoader, cpSnapshot } from './snapshot.ts'
import { type CpRecord, type CpSet, CpState, recordBytes } from './state.ts'

export interface CpOutput {
  /** Reports an applied command. `result` is undefined unless it is a write to a CP data set. */
  applied(ticket: number, result: WriteResult | undefined): void
  /** Reports that a data set has a new change for its watches. */
  changed(set: string): void
  /** Reports a command that this version cannot decode. */
  ignored(reason: string): void
}

/** Most keys that one entry removes, so that a mass expiry does not block the event loop. */
const EXPIRED_PER_ENTRY_MAX = 2_000
/** The bits of a safe integer that remain beside a 31-bit epoch. */
const VERSIONS_PER_EPOCH = 2 ** 22
/** More versions than lost servers can have issued since their backup. */
const RESTORE_STEP = 2 ** 40
/** The start of 2025, from which a restore's epoch counts the seconds too. */
const CLOCK_ORIGIN_MS = 1_735_689_600_000
/** Leaves room for writes and restores after a start with a wrong clock. */
const FIRST_VERSION_MAX = 2 ** 52
/** The name of a data set without keys, whose version is that of the last `begin` or restore. No client can use an empty name. */
const BEGINNING = ''

/**
 * The version with which servers begin at this time. It advances faster than writes do, so servers that have lost their data
 * issue no version again, and can tell a watch's position that is not theirs.
 */
export function firstVersionAt(wallMs: number): number {
  // One second less, because a later restore rounds its time down to a second.
  const version = Math.floor(((wallMs - CLOCK_ORIGIN_MS) / 1_000 - 1) * VERSIONS_PER_EPOCH)
  return Math.min(Math.max(version, 0), FIRST_VERSION_MAX)
}

/**
 * The state machine of all CP data sets of a server. TTLs run on the replicated time of the log's entries, so every
 * node expires a key at the same index, whatever its own clock shows.
 */
export class CpMachine implements ReplicatedStateMachine<CpOutput> {
  /** A member of 0.7.0 proposes the command `begin` only if every member announces this level. */
  readonly level = 2
  #state = new CpState()
  #history = new ChangeHistory()

  /** The latest version of all data sets. */
  get version(): number {
    return this.#state.version
  }

  /** Approximate memory used by all records. */
  get bytes(): number {
    return this.#state.bytes
  }

  /** Replicated time from the last applied entry to the next expiry. Undefined if no key has a TTL. */
  get nextExpiryInMs(): number | undefined {
    const next = this.#state.nextToExpire
    return next && next.expiresAtMs - this.#state.nowMs
  }

  kindOf(name: string): DataKind | undefined {
    return this.#state.sets.get(name)?.kind
  }

  get(name: string, key: string): Page {
    const record = this.#state.sets.get(name)?.records.get(key)
    const records = record === undefined || this.#state.isExpired(record) ? [] : [record]
    return { records, hasMore: false, version: this.version }
  }

  list(name: string, range: KeyRange): Page {
    return pageOf(this.#inRange(name, range), range.limit, this.version)
  }

  /** The changes after a version. Undefined if some of them are no longer in the history, or were lost with earlier data. */
  changes(name: string, prefix: string, afterVersion: number): Page | undefined {
    // In the lost data, any data set may have had keys at any earlier version, except at version 0.
    const firstVersion = this.#state.sets.get(BEGINNING)?.version ?? 0
    if (afterVersion > 0 && afterVersion < firstVersion) return undefined

    const set = this.#state.sets.get(name)
    const version = Math.max(afterVersion, this.version)
    if (set === undefined || set.version <= afterVersion) return { records: [], hasMore: false, version }
    if (afterVersion < set.trimmedVersion) return undefined
    return this.#history.after(set, prefix, afterVersion, version)
  }

  /** The change of `bytes` that these operations would cause now. */
  growthOf(name: string, operations: readonly WriteOperation[]): number {
    let bytes = 0
    for (const operation of operations) {
      const [former] = this.get(name, operation.key).records
      if (operation.type === 'put') bytes += recordBytes(operation)
      if (operation.type !== 'check' && former) bytes -= recordBytes(former)
    }
    return bytes
  }

  apply(entry: Entry, out: CpOutput): void {
    const state = this.#state
    state.nowMs = Math.max(state.nowMs, Math.floor(entry.leaseMs))
    for (let count = 0; count < EXPIRED_PER_ENTRY_MAX; count++) {
      const next = state.nextToExpire
      if (next === undefined || !state.isExpired(next)) break
      this.#delete(next, ++state.version, out)
    }
    readCommands(
      cpCommandCodec,
      entry.data,
      (command) => out.applied(command.ticket, this.#execute(command, out)),
      (reason) => out.ignored(reason),
    )
  }

  /** Starts from a backup. Versions jump past all that the lost servers issued, and every open watch fails. */
  beginAfterRestore({ epoch }: Entry): void {
    const state = this.#state
    // The clock may not have passed the backup's version. Whole steps keep two restores of one backup apart.
    const byEpoch = epoch * VERSIONS_PER_EPOCH
    const steps = byEpoch > state.version ? 0 : Math.ceil((state.version - byEpoch) / RESTORE_STEP) + 1
    state.version = byEpoch + steps * RESTORE_STEP
    if (!state.sets.has(BEGINNING)) state.addSet(BEGINNING, 'cp')
    for (const set of state.sets.values()) set.version = state.version
  }

  snapshot(): SnapshotCursor {
    return cpSnapshot(this.#state)
  }

  restore(): SnapshotLoader {
    return cpLoader((state) => {
      this.#state = state
      this.#history = new ChangeHistory()
    })
  }

  digest(): number {
    return this.#state.digest
  }

  *#inRange(name: string, { prefix, after }: KeyRange): Generator<CpRecord> {
    const from = compareKeys(after, prefix) > 0 ? after : prefix
    for (const record of this.#state.sets.get(name)?.records.from(from) ?? []) {
      if (!record.key.startsWith(prefix)) return
      if (record.key !== after && !this.#state.isExpired(record)) yield record
    }
  }

  #execute(command: CpCommand, out: CpOutput): WriteResult | undefined {
    if (command.type === 'clock') return undefined
    const state = this.#state
    if (command.type === 'begin') {
      if (state.version === 0 && command.version > 0) {
        state.version = command.version
        state.addSet(BEGINNING, 'cp', command.version)
      }
      return undefined
    }
    const known = state.sets.get(command.set)
    if (command.type === 'declare') {
      const kind = DATA_KINDS[command.kind]
      if (kind === undefined) out.ignored(`there is no kind ${command.kind}`)
      else if (known === undefined) state.addSet(command.set, kind)
      return undefined
    }
    const operations = operationsOf(command.operations, out)
    if (operations === undefined || (known !== undefined && known.kind !== 'cp')) return undefined
    return this.#write(known ?? state.addSet(command.set, 'cp'), operations, out)
  }

  #write(set: CpSet, operations: readonly WriteOperation[], out: CpOutput): WriteResult {
    const state = this.#state
    for (const [at, { key, ifVersion }] of operations.entries()) {
      const version = this.#unexpired(set, key, out)?.version ?? 0
      if (ifVersion !== undefined && ifVersion !== version) return { failed: at, version, changed: 0 }
    }
    const version = state.version + 1
    let changed = 0
    for (const { type, key, value, ttlMs } of operations) {
      const deleted = type === 'delete' ? set.records.get(key) : undefined
      if (deleted) this.#delete(deleted, version, out)
      else if (type === 'put') {
        const expiresAtMs = ttlMs === 0 ? 0 : state.nowMs + Math.min(ttlMs, TTL_MS_MAX)
        const record = { set, key, value, version, expiresAtMs }
        state.put(record)
        this.#record(record, out)
      } else continue
      changed++
    }
    if (changed > 0) state.version = version
    return { failed: undefined, version: state.version, changed }
  }

  /** Removes the key first if it has expired and its turn has not come yet. */
  #unexpired(set: CpSet, key: string, out: CpOutput): CpRecord | undefined {
    const record = set.records.get(key)
    if (record === undefined || !this.#state.isExpired(record)) return record
    this.#delete(record, ++this.#state.version, out)
    return undefined
  }

  #delete(record: CpRecord, version: number, out: CpOutput): void {
    this.#state.delete(record)
    this.#record({ set: record.set, key: record.key, value: '', version, expiresAtMs: 0 }, out)
  }

  #record(change: CpRecord, out: CpOutput): void {
    change.set.version = change.version
    this.#history.add(change)
    out.changed(change.set.name)
  }
}

function operationsOf(bytes: Uint8Array, out: CpOutput): WriteOperation[] | undefined {
  try {
    return decodeOperations(bytes)
  } catch (error) {
    out.ignored(errorMessage(error))
    return undefined
  }
}
