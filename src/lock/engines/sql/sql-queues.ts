import type { QueueEntry } from '../../core/index.ts'
import type { Caller } from '../../session/lock-session.ts'
import { NODE_WORLD } from '../../world.ts'
import type { ChangedRow, FirstWaiterOf, LockRows, RowChange, StoredEntry } from './lock-rows.ts'
import { QueuePoller } from './queue-poller.ts'
import { RowBatcher } from './row-batcher.ts'
import { TokenDomain } from './token-domain.ts'

type Change =
  | { readonly type: 'add'; readonly entry: QueueEntry; readonly ttlMs: number; readonly isTry: boolean }
  | { readonly type: 'grant' | 'remove'; readonly entry: QueueEntry }
  | { readonly type: 'renew'; readonly entries: readonly QueueEntry[]; readonly ttlMs: number }

/** The rows of `fenbu_lock`. All sessions of a client share this object, and so their statements and their polls. */
export class SqlQueues {
  readonly rows: LockRows
  readonly domain: TokenDomain
  readonly poller: QueuePoller
  readonly #changes: RowBatcher<Change, ChangedRow>
  /** Reads are separate, because a locked row does not block them. */
  readonly #reads: RowBatcher<'whole' | 'excerpt', readonly StoredEntry[]>
  /** Ids of the entries that this client has added, until their removal has succeeded or failed. */
  readonly #own = new Set<string>()

  constructor(rows: LockRows) {
    this.rows = rows
    this.domain = new TokenDomain(rows)
    this.poller = new QueuePoller(this, NODE_WORLD)
    this.#changes = new RowBatcher(rows, { send: (changes) => this.#sendChanges(changes), conflicts })
    this.#reads = new RowBatcher(rows, { send: (reads) => this.#sendReads(reads) })
  }

  /** Returns the queue as the statement left it, which may have made other changes too. A removal or a grant may return none. */
  async change(queue: string, change: Change, caller?: Caller): Promise<readonly StoredEntry[]> {
    const isRenewal = change.type === 'renew'
    const { entries = [], domain } = await this.#changes
      .run(queue, change, { caller, isRenewal })
      .finally(() => {
        if (change.type === 'remove') this.#own.delete(change.entry.id)
      })
    if (change.type !== 'add') return entries

    if (domain === null) await this.domain.load()
    else this.domain.adopt(domain)
    if (entries.some(({ id }) => id === change.entry.id)) this.#own.add(change.entry.id)
    return entries
  }

  read(queue: string): Promise<readonly StoredEntry[]> {
    return this.#reads.run(queue, 'whole')
  }

  poll(queue: string): Promise<unknown> {
    return this.#reads.run(queue, 'excerpt')
  }

  isOwn({ id }: QueueEntry): boolean {
    return this.#own.has(id)
  }

  async #sendChanges(
    changes: ReadonlyMap<string, readonly Change[]>,
  ): Promise<ReadonlyMap<string, ChangedRow>> {
    const firstWaiterOf = this.#firstWaiters(changes.keys())
    const changed = await this.rows.change(
      new Map([...changes].map(([queue, each]) => [queue, rowChangeOf(each)])),
      // MySQL asks after its first round trip, in which a waiter may have arrived.
      (queue) => this.poller.firstWaiter(queue),
    )
    for (const [queue, { entries }] of changed)
      if (entries) this.poller.observe(queue, entries, firstWaiterOf(queue))
    return changed
  }

  async #sendReads(
    reads: ReadonlyMap<string, readonly ('whole' | 'excerpt')[]>,
  ): Promise<Map<string, readonly StoredEntry[]>> {
    const queues = [...reads.keys()]
    const firstWaiterOf = this.#firstWaiters(queues)
    const needsWhole = [...reads.values()].some((each) => each.includes('whole'))
    const found = await this.rows.read(queues, needsWhole ? undefined : firstWaiterOf)

    const all = new Map(queues.map((queue) => [queue, found.get(queue) ?? []]))
    for (const [queue, entries] of all) this.poller.observe(queue, entries, firstWaiterOf(queue))
    return all
  }

  /** The first waiters at the start of a statement. An excerpt shows only of them whether they are gone. */
  #firstWaiters(queues: Iterable<string>): FirstWaiterOf {
    const ids = new Map([...queues].map((queue) => [queue, this.poller.firstWaiter(queue)]))
    return (queue) => ids.get(queue)
  }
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
