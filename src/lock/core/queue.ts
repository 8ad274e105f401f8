/** What a place in a queue asks for: the lock alone, the lock together with other readers, or one of several permits. */
export type LockMode = 'exclusive' | 'shared' | 'permit'

/** One who holds a lock or waits for it. */
export interface QueueEntry {
  /** Chosen by whoever enters, so that it recognises its place when the reply to entering was lost. */
  readonly id: string
  readonly kind: LockMode
  /** Of a `permit`: how many may hold one at a time, as whoever entered has it. */
  readonly permits?: number | undefined
}

/** `passed`: has left, or has what it waited for and says so. */
export type EntryEvent = 'removed' | 'granted'

export type EntryStatus =
  | { readonly state: 'held' }
  /** Nothing changes before one of `behind` has left or, where `until` says so, has passed on. */
  | { readonly state: 'waiting'; readonly behind: readonly QueueEntry[]; readonly until: EntryEvent }
  /** Not in the queue any more: whoever kept it took the holder for dead. */
  | { readonly state: 'gone' }
  /** The first of the queue names this other number of permits: by its own, the place could be one holder too many. */
  | { readonly state: 'refused'; readonly permits: number | undefined }

/**
 * Where a place stands in a queue, which is in order of arrival. Every engine keeps queues and nothing else: this one
 * function is what a mutex, a read/write lock and a semaphore are.
 *
 * Nobody waits for more than it must, so a hand-over wakes one: an exclusive place waits for the one before it, a
 * shared one for the last exclusive one. Of those who wait for a permit, the first looks at all who hold one, and each
 * of the others at the one before it, which passes on once it has its permit.
 */
export function statusOf(queue: readonly QueueEntry[], id: string): EntryStatus {
  const at = queue.findIndex((entry) => entry.id === id)
  if (at < 0) return { state: 'gone' }
  switch (queue[at]!.kind) {
    case 'exclusive':
      return at === 0 ? HELD : waitingFor(queue.slice(at - 1, at), 'removed')
    case 'shared': {
      const writer = queue.slice(0, at).findLast(({ kind }) => kind === 'exclusive')
      return writer === undefined ? HELD : waitingFor([writer], 'removed')
    }
    case 'permit':
      return permitStatus(queue.slice(0, at), queue[at]!)
  }
}

/** What an engine keeps of a place beside its id, in letters and digits: `exclusive`, `shared`, `permit3`. */
export function labelOf({ kind, permits }: QueueEntry): string {
  return `${kind}${permits ?? ''}`
}

export function entryOf(id: string, label: string): QueueEntry {
  if (!label.startsWith('permit')) return { id, kind: label as LockMode }
  return { id, kind: 'permit', permits: Number(label.slice('permit'.length)) }
}

const HELD: EntryStatus = { state: 'held' }

/**
 * Nobody holds a permit behind a place that names another number. That one is about to be refused and to leave; but if
 * those before it left before it looked, it is the first, and holds one.
 */
function permitStatus(before: readonly QueueEntry[], { permits }: QueueEntry): EntryStatus {
  const [first] = before
  if (first === undefined) return HELD
  if (first.permits !== permits) return { state: 'refused', permits: first.permits }
  const other = before.findLast((entry) => entry.permits !== permits)
  if (other !== undefined) return waitingFor([other], 'removed')
  if (before.length < permits!) return HELD
  return before.length === permits ? waitingFor(before, 'removed') : waitingFor(before.slice(-1), 'granted')
}

function waitingFor(behind: readonly QueueEntry[], until: EntryEvent): EntryStatus {
  return { state: 'waiting', behind, until }
}
