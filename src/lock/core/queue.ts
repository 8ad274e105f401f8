/** Mode of a lock request: exclusive (write), shared (read), or one permit of a semaphore. */
export type LockMode = 'exclusive' | 'shared' | 'permit'

/** One holder or waiter in the queue of a lock. */
export interface QueueEntry {
  /** Chosen by the client, so that it can find its entry when the reply to the enqueue was lost. */
  readonly id: string
  readonly kind: LockMode
  /** For a `permit`: the size of the semaphore, as this client configured it. */
  readonly permits?: number | undefined
  /** The time for which its request waited in the client's backlog, in ms. It has no effect on any grant. */
  readonly waitedMs?: number
  /** The `host:pid` of its client, for operators. It has no effect on any grant, and a stored entry may lack it. */
  readonly process?: string
}

/** A change that a waiter watches for: an entry is removed, or a semaphore entry announces that it was granted. */
export type EntryEvent = 'removed' | 'granted'

/** State of one entry, derived from the queue alone. */
export type EntryStatus =
  | { readonly state: 'held' }
  /** The status cannot change until the event `until` happens to one of the entries in `behind`. */
  | { readonly state: 'waiting'; readonly behind: readonly QueueEntry[]; readonly until: EntryEvent }
  /** No longer in the queue: the engine has expired its session. */
  | { readonly state: 'gone' }
  /** The head of the queue uses a different number of permits, so granting this entry could exceed the limit. */
  | { readonly state: 'refused'; readonly permits: number | undefined }

/**
 * Computes the status of an entry in a FIFO queue. This function alone grants the mutex, the read/write lock and the
 * semaphore. Engines store the queues, and repeat its rule only to refuse a try-lock without adding an entry.
 *
 * Each waiter watches as little as possible, which avoids the herd effect. An exclusive entry watches its predecessor,
 * and a shared entry the last exclusive one before it. The first waiter of a semaphore watches all holders; each other
 * one watches its predecessor, which announces when it is granted.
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

/** True if the entry is not in the queue, and would not be granted at its end. */
export function refusesTryLock(queue: readonly QueueEntry[], entry: QueueEntry): boolean {
  return !queue.some(({ id }) => id === entry.id) && statusOf([...queue, entry], entry.id).state !== 'held'
}

/** Encodes the mode for a key or node name: `exclusive`, `shared`, `permit3`. */
export function labelOf({ kind, permits }: QueueEntry): string {
  return `${kind}${permits ?? ''}`
}

export function entryOf(id: string, label: string): QueueEntry {
  if (!label.startsWith('permit')) return { id, kind: label as LockMode }
  return { id, kind: 'permit', permits: Number(label.slice('permit'.length)) }
}

const HELD: EntryStatus = { state: 'held' }

/**
 * No entry is granted behind one with a different number of permits. That one is normally refused and removed; but if
 * its predecessors are removed before it reads the queue, it becomes the head and is granted.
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
