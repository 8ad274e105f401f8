import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import type { QueueEntry } from '../../core/index.ts'
import type { Caller } from '../../session/lock-session.ts'
import { NODE_WORLD } from '../../world.ts'
import { QueuePoller } from './queue-poller.ts'
import { RowBatcher } from './row-batcher.ts'
import type { LockStatements, RowChange } from './statements.ts'
import { TokenDomain } from './token-domain.ts'

/** An entry as it is stored in the JSON column. */
export interface StoredEntry extends QueueEntry {
  readonly token: string
  /** Expiry time, in ms since 1970 by the server's clock. */
  readonly ends: number
}

type Change =
  | { readonly type: 'add'; readonly entry: QueueEntry; readonly ttlMs: number; readonly isTry: boolean }
  | { readonly type: 'grant' | 'remove'; readonly entry: QueueEntry }
  | { readonly type: 'renew'; readonly entries: readonly QueueEntry[]; readonly ttlMs: number }

interface Changed {
  readonly entries: readonly StoredEntry[]
  /** Null if the table of the token domain is empty. */
  readonly domain: string | null
}

interface Row {
  readonly queue: string
  /** The entries, as JSON. */
  readonly places: string
}

/** The rows of `fenbu_lock`. All sessions of a client share this object, and so their statements and their polls. */
export class PostgresQueues {
  readonly domain: TokenDomain
  readonly poller: QueuePoller
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements
  readonly #changes: RowBatcher<Change, Changed>
  /** Reads are separate, because a locked row does not block them. */
  readonly #reads: RowBatcher<void, readonly StoredEntry[]>
  /** Ids of the entries that this client has added, until their removal has succeeded or failed. */
  readonly #own = new Set<string>()

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#engine = engine
    this.#statements = statements
    this.domain = new TokenDomain(engine, statements)
    this.poller = new QueuePoller(this, NODE_WORLD)
    this.#changes = new RowBatcher(engine.url, { send: (changes) => this.#sendChanges(changes), conflicts })
    this.#reads = new RowBatcher(engine.url, { send: (reads) => this.#sendReads([...reads.keys()]) })
  }

  /** Returns the queue as the statement left it, which may have made other changes too. */
  async change(queue: string, change: Change, caller?: Caller): Promise<readonly StoredEntry[]> {
    const isRenewal = change.type === 'renew'
    const { entries, domain } = await this.#changes.run(queue, change, { caller, isRenewal }).finally(() => {
      if (change.type === 'remove') this.#own.delete(change.entry.id)
    })
    if (change.type !== 'add') return entries

    if (domain === null) await this.domain.load()
    else this.domain.adopt(domain)
    if (entries.some(({ id }) => id === change.entry.id)) this.#own.add(change.entry.id)
    return entries
  }

  read(queue: string): Promise<readonly StoredEntry[]> {
    return this.#reads.run(queue)
  }

  isOwn({ id }: QueueEntry): boolean {
    return this.#own.has(id)
  }

  async #sendChanges(changes: ReadonlyMap<string, readonly Change[]>): Promise<Map<string, Changed>> {
    const byQueue = Object.fromEntries([...changes].map(([queue, each]) => [queue, rowChangeOf(each)]))
    const values = [[...changes.keys()], JSON.stringify(byQueue)]
    const hasTryLock = Object.values(byQueue).some(({ add }) => add.some(({ isTry }) => isTry))

    // Only the form for one row is prepared. The other searches the table, and a plan made for a small table would scan a large one.
    const { one, several } = hasTryLock ? this.#statements.changeWithTryLocks : this.#statements.change
    const rows: readonly (Row & Pick<Changed, 'domain'>)[] =
      changes.size === 1
        ? await this.#engine.repeat('fenbu_lock', one, values)
        : await this.#engine.query(several, values)
    return new Map(
      rows.map(({ queue, places, domain }) => [queue, { entries: this.#observe(queue, places), domain }]),
    )
  }

  async #sendReads(queues: readonly string[]): Promise<Map<string, readonly StoredEntry[]>> {
    const rows = await this.#engine.query<Row>(this.#statements.list, [queues])
    const found = new Map(rows.map(({ queue, places }) => [queue, places]))
    return new Map(queues.map((queue) => [queue, this.#observe(queue, found.get(queue))]))
  }

  /** The statements share one connection, so the poller sees the states of a queue in their order. */
  #observe(queue: string, places: string | undefined): readonly StoredEntry[] {
    const entries = entriesOf(places)
    this.poller.observe(queue, entries)
    return entries
  }
}

/** Parses the column `places`, which is undefined if the queue has no row. */
export function entriesOf(places: string | undefined): readonly StoredEntry[] {
  return places === undefined ? [] : JSON.parse(places)
}

/** A statement adds its entries last, so it cannot also change them. */
function conflicts(earlier: Change, later: Change): boolean {
  return earlier.type === 'add' && later.type !== 'renew' && earlier.entry.id === later.entry.id
}

function rowChangeOf(changes: readonly Change[]): RowChange {
  const row: RowChange = { remove: [], grant: [], renew: {}, add: [] }
  for (const change of changes) {
    if (change.type === 'add') row.add.push({ entry: change.entry, ttlMs: change.ttlMs, isTry: change.isTry })
    else if (change.type === 'renew') for (const { id } of change.entries) row.renew[id] = change.ttlMs
    else row[change.type].push(change.entry.id)
  }
  return row
}
