import { backoffMs } from '../../platform/base/index.ts'
import { freePlaces, nextLimitOf, placed, type Run } from '../core/index.ts'
import { AdmissionTransaction, hasUnadmitted, readUnadmitted } from '../store/admission.ts'
import { lockRows, replaceLocked } from '../store/bulk-changes.ts'
import type { WorkflowDatabase } from '../store/database.ts'
import { attend } from '../store/limit-rows.ts'
import { awaitedKeysAfter, firstWaiters, KEYS_MAX, takenPlaces } from '../store/places.ts'
import { ordinaryQueuesOf, priorityQueuesOf, queueOf } from '../store/queues.ts'
import {
  type ColumnValues,
  keyColumnsOf,
  keyHashOf,
  keyOf,
  ROWS_MAX,
  type RunRow,
  rankOf,
  readableRunOf,
} from '../store/table.ts'
import { Interval } from './interval.ts'
import { KeyCheck } from './key-check.ts'
import { keyOfRun } from './keys.ts'
import type { Definition } from './running-function.ts'

/** A batch begins small, so that the first runs of an import begin at once, and grows while more are waiting. */
const BATCH_MIN = 128
const BATCH_MAX = 4_096
const BATCH_GROWTH = 4
/** Most keys of a batch. The statement that parks it has a case for each. */
const BATCH_KEYS_MAX = 512
/** The pause of the sweep after a page of keys, and after the last one, in ms. */
const SWEEP_PAGE_MS = 1_000
const SWEEP_ROUND_MS = 5_000
/** Interval at which a worker records that it attends to waiting runs, in ms. It is well below `OVERDUE_MS`. */
const ATTENDANCE_MS = 15_000
/** The pause after an admission that could do nothing, because another worker or a lock was in its way, in ms. */
const RETRY_MS = 5
const RETRY_MS_MAX = 1_000

/** The result of reading new runs. */
interface Intake {
  readonly count: number
  readonly hasMore: boolean
  /** No run with a higher `seq` may get a place, because an earlier one of its key may not be parked yet. */
  readonly knownSeq: number
  /** The hashes of the keys of which it has missed a run. They get no place either. */
  readonly missedHashes: ReadonlySet<unknown>
  /** The hashes of the keys for which it has parked runs. */
  readonly hashes: readonly string[]
}

/** The result of `Admission.advance`. */
export interface Advance {
  /** True if a worker may now find runs to claim. */
  readonly hasChanged: boolean
  /** The delay after which it has further work. */
  readonly delayMs: number
}

/**
 * Applies `perKey` and `perSecond` to the runs of one workflow, in all of its versions that have a limit in this process.
 *
 * Each admission is one transaction, and those of all workers follow each other. It parks a batch of new runs in the order of their
 * starts, and gives the free places of some keys to their first runs. docs/internals/workflows.md has the details.
 */
export class Admission {
  readonly #database: WorkflowDatabase
  readonly #name: string
  /** By version, the latest first. */
  #definitions: ReadonlyMap<number, Definition> = new Map()
  /** The queues in which their runs wait for the admission. */
  readonly #queues: string[] = []
  readonly #keyChecks = new Map<Definition, KeyCheck>()
  /** The checks that have read their first page, or had no waiting run to read. */
  readonly #checked = new Set<KeyCheck>()
  /** The hashes of the keys that may have a free place and a waiting run. The sweep finds those that a crash has lost. */
  readonly #pending = new Set<string>()
  /** By hash: the priority, unless it is 0, of the run for which a key has become pending. */
  readonly #priorities = new Map<string, number>()
  readonly #sweep = new Interval()
  readonly #attendance = new Interval()
  #sweptHash = ''
  #batchSize = BATCH_MIN
  #retries = 0

  constructor(database: WorkflowDatabase, name: string) {
    this.#database = database
    this.#name = name
  }

  /** True while the keys of waiting runs are being corrected. */
  get isCorrecting(): boolean {
    return [...this.#keyChecks.values()].some((check) => check.isCorrecting)
  }

  get hasFreedPlaces(): boolean {
    return this.#pending.size > 0
  }

  define(definition: Definition): void {
    const all = [...this.#definitions.values(), definition].sort((a, b) => b.version - a.version)
    this.#definitions = new Map(all.map((each) => [each.version, each]))
    this.#queues.push(...ordinaryQueuesOf(definition), ...priorityQueuesOf(definition))
    if (definition.perKey)
      this.#keyChecks.set(definition, new KeyCheck(this.#database, definition, definition.perKey))
  }

  /** True if the waiting runs of a version may be claimed. A deploy may have changed their keys or their limit. */
  mayClaim(version: number): boolean {
    const check = this.#keyCheckOf(version)
    return !this.isCorrecting && (check === undefined || this.#checked.has(check))
  }

  /** True if a run has its key or its place from another definition. All waiting runs are then checked. */
  noteMisplaced(run: Run): boolean {
    const check = this.#keyCheckOf(run.version)
    if (!check?.isMisplaced(run, this.#limit)) return false
    check.correctAll()
    return true
  }

  /** Notes that a run with this priority has left a place of this key. */
  freed(key: string, priority: number | undefined): void {
    if (this.#keyChecks.size === 0) return
    const hash = keyHashOf(this.#name, key)
    this.#pending.add(hash)
    if (priority) this.#priorities.set(hash, priority)
  }

  /** True if `advance` has work apart from new runs. `filled` has the queues in which a poll has found runs. */
  isDue(filled: ReadonlySet<string>): boolean {
    const nowMs = this.#database.clock.nowMs()
    const isAttendanceDue = this.#waitingIn(filled).length > 0 && this.#attendance.isDue(nowMs)
    return (
      this.hasFreedPlaces ||
      isAttendanceDue ||
      this.#isSweepDue(filled) ||
      this.#dueKeyChecks(filled).length > 0
    )
  }

  /** Does a bounded part of its work. `due` has the queues in which a poll has found due runs. */
  async advance(
    filled: ReadonlySet<string>,
    due: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<Advance> {
    const waiting = this.#waitingIn(filled)
    if (waiting.length > 0 && this.#attendance.isDue(this.#database.clock.nowMs())) {
      for (const definition of waiting) await attend(this.#database, definition, ATTENDANCE_MS, signal)
      this.#attendance.wait(this.#database.clock.nowMs(), ATTENDANCE_MS)
    }

    for (const [definition, check] of this.#keyChecks)
      if (!waiting.includes(definition)) this.#checked.add(check)

    // The end of a first check or of a correction lets the worker claim.
    let hasChanged = false
    for (const check of this.#dueKeyChecks(filled)) {
      const wasInTheWay = check.isCorrecting || !this.#checked.has(check)
      const result = await check.run(this.#limit, signal)
      if (result === 'blocked') return { hasChanged, delayMs: this.#retryDelayMs() }
      this.#checked.add(check)
      hasChanged ||= wasInTheWay || result === 'changed'
    }
    if (this.isCorrecting) return { hasChanged, delayMs: 0 }
    if (this.#isSweepDue(filled)) await this.#sweepPage(signal)

    // A key check may have returned runs to any of the queues.
    const queues = this.#queues.filter((queue) => hasChanged || due.has(queue))
    if (!this.hasFreedPlaces && !(await hasUnadmitted(this.#database, queues, signal)))
      return { hasChanged, delayMs: Number.POSITIVE_INFINITY }

    const admitted = await this.admit(signal)
    return { ...admitted, hasChanged: hasChanged || admitted.hasChanged }
  }

  /** Runs one admission. */
  async admit(signal: AbortSignal): Promise<Advance> {
    // A place that is freed during the transaction makes its key pending again.
    const pending = this.#byPriority([...this.#pending], String).slice(0, KEYS_MAX)
    for (const hash of pending) this.#pending.delete(hash)

    let left: readonly string[] = pending
    try {
      const result = await AdmissionTransaction.run(
        this.#database,
        this.#name,
        async (transaction) => {
          const intake = await this.#takeIn(transaction)
          const hashes = this.#byPriority([...new Set([...pending, ...intake.hashes])], String)
          return { intake, ...(await this.#givePlaces(transaction, hashes, intake)) }
        },
        signal,
      )
      if (result === undefined) return { hasChanged: false, delayMs: this.#retryDelayMs() }

      const { intake, given, unfilled } = result
      left = unfilled
      this.#batchSize = Math.min(
        BATCH_MAX,
        Math.max(BATCH_MIN, intake.hasMore ? BATCH_GROWTH * intake.count : 0),
      )
      const hasMore = intake.hasMore || unfilled.length > 0
      const hasChanged = intake.count + given.length > 0
      if (hasMore && !hasChanged) return { hasChanged: false, delayMs: this.#retryDelayMs() }

      this.#retries = 0
      return { hasChanged, delayMs: hasMore || this.hasFreedPlaces ? 0 : Number.POSITIVE_INFINITY }
    } finally {
      for (const hash of left) this.#pending.add(hash)
      for (const hash of this.#priorities.keys()) if (!this.#pending.has(hash)) this.#priorities.delete(hash)
    }
  }

  /** An admission serves only some keys, so those with a higher priority come first. Equal ones keep their order. */
  #byPriority<Item>(items: readonly Item[], hashOf: (item: Item) => string): readonly Item[] {
    if (this.#priorities.size === 0) return items
    const priorityOf = (item: Item): number => this.#priorities.get(hashOf(item)) ?? 0
    return items.toSorted((a, b) => priorityOf(b) - priorityOf(a))
  }

  /** The definition whose `limit` applies to all versions. */
  get #latestKeyed(): Definition | undefined {
    return [...this.#definitions.values()].find(({ perKey }) => perKey)
  }

  get #limit(): number {
    return this.#latestKeyed?.perKey?.limit ?? 0
  }

  #keyCheckOf(version: number): KeyCheck | undefined {
    const definition = this.#definitions.get(version)
    return definition && this.#keyChecks.get(definition)
  }

  #waitingIn(filled: ReadonlySet<string>): readonly Definition[] {
    return [...this.#definitions.values()].filter(
      (each) => filled.has(queueOf(each, 'keyed')) || filled.has(queueOf(each, 'admitted')),
    )
  }

  #dueKeyChecks(filled: ReadonlySet<string>): readonly KeyCheck[] {
    const nowMs = this.#database.clock.nowMs()
    const waiting = this.#waitingIn(filled)
    return [...this.#keyChecks]
      .filter(
        ([definition, check]) =>
          check.isCorrecting || (waiting.includes(definition) && check.interval.isDue(nowMs)),
      )
      .map(([, check]) => check)
  }

  #isSweepDue(filled: ReadonlySet<string>): boolean {
    const hasParked = [...this.#keyChecks.keys()].some((definition) =>
      filled.has(queueOf(definition, 'keyed')),
    )
    return hasParked && this.#sweep.isDue(this.#database.clock.nowMs())
  }

  #retryDelayMs(): number {
    return backoffMs(RETRY_MS, RETRY_MS_MAX, this.#retries++, Math.random())
  }

  /** Finds the keys whose places no worker has passed on: after a crash, a deletion, or a deploy that has raised the limit. */
  async #sweepPage(signal: AbortSignal): Promise<void> {
    const database = this.#database
    const { hashes, isLast } = await awaitedKeysAfter(database, this.#name, this.#sweptHash, signal)
    let hasFound = false
    for (const [hash, taken] of await takenPlaces(database, database.rangeQuery(signal), hashes)) {
      if (taken.length >= this.#limit) continue
      this.#pending.add(hash)
      hasFound = true
    }

    this.#sweptHash = isLast ? '' : (hashes.at(-1) ?? '')
    if (isLast || !hasFound) this.#sweep.wait(database.clock.nowMs(), isLast ? SWEEP_ROUND_MS : SWEEP_PAGE_MS)
  }

  /** Moves the first new runs to the queue of the limit that they must pass. */
  async #takeIn(transaction: AdmissionTransaction): Promise<Intake> {
    const versions = [...this.#definitions.values()]
    let page = await readUnadmitted(this.#database, transaction.query, versions, this.#batchSize)

    const unnumbered = page.rows.filter(({ seq }) => Number(seq) === 0)
    if (unnumbered.length > 0) {
      await transaction.number(queuesOf(unnumbered), unnumbered)
      if (page.hasMore && unnumbered.length === page.rows.length)
        return {
          count: unnumbered.length,
          hasMore: true,
          knownSeq: 0,
          missedHashes: new Set(),
          hashes: [],
        }
      page = await readUnadmitted(this.#database, transaction.query, versions, this.#batchSize, true)
    }

    const nowMs = this.#database.clock.nowMs()
    const moves = new Map<string, readonly [RunRow[], ColumnValues]>()
    const released: RunRow[] = []
    const taken: RunRow[] = []
    let hasMore = page.hasMore
    for (const row of page.rows) {
      // A delayed run joins its key when it is due. The runs after the last such one are later still.
      const run = readableRunOf(row)
      if (run && run.dueMs === run.record.delayedUntilMs && run.dueMs > nowMs) {
        if (row === page.rows.at(-1)) hasMore = false
        continue
      }

      const { queue, key, rank = 0 } = this.#destinationOf(run) ?? {}
      const group = `${queue}\0${rank}\0${key}`
      if (queue !== undefined && !moves.has(group)) {
        if (moves.size === BATCH_KEYS_MAX) {
          hasMore = true
          break
        }
        moves.set(group, [[], { queue, priority_rank: rank, ...keyColumnsOf(this.#name, key) }])
        if (key !== undefined && run?.record.priority) {
          const hash = keyHashOf(this.#name, key)
          if (!this.#pending.has(hash)) this.#priorities.set(hash, run.record.priority)
        }
      }
      const [rows = released] = moves.get(group) ?? []
      rows.push(row)
      taken.push(row)
    }

    const queues = queuesOf(taken)
    await transaction.release(queues, released)
    const missed = await transaction.move(queues, [...moves.values()])
    const incomplete = [...moves.values()].filter(([rows]) => rows.some(({ id }) => missed.has(id)))
    return {
      count: taken.length - missed.size,
      hasMore: hasMore || missed.size > 0,
      knownSeq: hasMore ? Number(taken.at(-1)?.seq) : Number.POSITIVE_INFINITY,
      missedHashes: new Set(incomplete.map(([, { key_hash: hash }]) => hash)),
      hashes: [...moves.values()].flatMap(([, { key_hash: hash }]) => (typeof hash === 'string' ? hash : [])),
    }
  }

  /** Undefined if a worker may claim the run. A claim reports a damaged run, and makes one without a key stuck. */
  #destinationOf(
    run: Run | undefined,
  ): { readonly queue: string; readonly key?: string; readonly rank?: number } | undefined {
    const definition = run && this.#definitions.get(run.version)
    if (run?.seq === undefined || definition === undefined) return undefined

    // A sleeping run comes back when it is due. A new one is due, even if the clock of its starter is a little ahead.
    if (run.record.revision > 0 && run.dueMs > this.#database.clock.nowMs()) return undefined

    const limit = nextLimitOf(run.record, definition)
    if (limit === 'perSecond') return { queue: queueOf(run, 'admitted'), rank: rankOf(run) }
    const key = limit && definition.perKey && keyOfRun(run, definition.perKey)
    return typeof key === 'string' ? { queue: queueOf(run, 'keyed'), key } : undefined
  }

  /** Gives the free places of these keys to their first runs. `unfilled` has the keys for which a later admission must go on. */
  async #givePlaces(
    transaction: AdmissionTransaction,
    hashes: readonly string[],
    { knownSeq, missedHashes }: Intake,
  ): Promise<{ readonly given: readonly Run[]; readonly unfilled: readonly string[] }> {
    const database = this.#database
    const { query } = transaction
    const latest = this.#latestKeyed
    if (latest?.perKey === undefined) return { given: [], unfilled: [] }
    const { limit } = latest.perKey

    const free = new Map<string, number[]>()
    for (const [hash, taken] of await takenPlaces(database, query, hashes.slice(0, KEYS_MAX)))
      if (taken.length < limit) free.set(hash, [...freePlaces(taken, limit)])

    // One more than a transaction takes shows that the key needs a further one.
    const counts = new Map([...free].map(([hash, places]) => [hash, Math.min(places.length, ROWS_MAX + 1)]))
    const waiters = this.#byPriority(
      await firstWaiters(database, query, this.#name, counts),
      ({ hash }) => hash,
    )
    const chosen = waiters
      .filter(({ seq, hash }) => seq <= knownSeq && !missedHashes.has(hash))
      .slice(0, ROWS_MAX)
    const rows = chosen.length > 0 ? await lockRows(database, query, chosen) : undefined

    const unfilled = new Set(hashes.slice(KEYS_MAX))
    const runs: Run[] = []
    for (const { hash, ...key } of waiters) {
      if (unfilled.has(hash)) continue
      const row = rows?.get(keyOf(key))
      const run = row && readableRunOf(row)
      const index = free.get(hash)?.shift()
      if (run?.key !== undefined && index !== undefined && keyHashOf(run.name, run.key) === hash) {
        // A process with another key function has parked the run, and may have parked earlier ones of any key.
        if (this.noteMisplaced(run)) return { given: [], unfilled: hashes }

        const definition = this.#definitions.get(run.version) ?? latest
        runs.push(
          placed(
            run,
            { key: run.key, limit, index },
            definition,
            transaction.nextSeq(),
            database.clock.nowMs(),
          ),
        )
        continue
      }

      // The later runs of the key must not overtake this one.
      unfilled.add(hash)
      if (row && !run)
        await transaction.evict(row, queueOf({ name: row.name, version: Number(row.version) }, 1))
    }

    await replaceLocked(database, query, runs)
    return { given: runs, unfilled: [...unfilled] }
  }
}

function queuesOf(rows: readonly RunRow[]): readonly string[] {
  return [...new Set(rows.map(({ queue }) => String(queue)))]
}
