/** What a place in a queue asks for: the lock alone, the lock together with other readers, or one of several permits. */
export type PlaceKind = 'exclusive' | 'shared' | 'permit'

/** One who holds a lock or waits for it. */
export interface Place {
  /** Chosen by whoever enters, so that it recognises its place when the reply to entering was lost. */
  readonly id: string
  readonly kind: PlaceKind
  /** Of a `permit`: how many may hold one at a time, as whoever entered has it. */
  readonly permits?: number | undefined
}

/** `passed`: has left, or has what it waited for and says so. */
export type Departure = 'left' | 'passed'

export type Standing =
  | { readonly state: 'held' }
  /** Nothing changes before one of `behind` has left or, where `until` says so, has passed on. */
  | { readonly state: 'waiting'; readonly behind: readonly Place[]; readonly until: Departure }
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
export function standing(queue: readonly Place[], id: string): Standing {
  const at = queue.findIndex((place) => place.id === id)
  if (at < 0) return { state: 'gone' }
  switch (queue[at]!.kind) {
    case 'exclusive':
      return at === 0 ? HELD : waitingFor(queue.slice(at - 1, at), 'left')
    case 'shared': {
      const writer = queue.slice(0, at).findLast(({ kind }) => kind === 'exclusive')
      return writer === undefined ? HELD : waitingFor([writer], 'left')
    }
    case 'permit':
      return standingForPermit(queue.slice(0, at), queue[at]!)
  }
}

/** What an engine keeps of a place beside its id, in letters and digits: `exclusive`, `shared`, `permit3`. */
export function labelOf({ kind, permits }: Place): string {
  return `${kind}${permits ?? ''}`
}

export function placeOf(id: string, label: string): Place {
  if (!label.startsWith('permit')) return { id, kind: label as PlaceKind }
  return { id, kind: 'permit', permits: Number(label.slice('permit'.length)) }
}

const HELD: Standing = { state: 'held' }

/**
 * Nobody holds a permit behind a place that names another number. That one is about to be refused and to leave; but if
 * those before it left before it looked, it is the first, and holds one.
 */
function standingForPermit(before: readonly Place[], { permits }: Place): Standing {
  const [first] = before
  if (first === undefined) return HELD
  if (first.permits !== permits) return { state: 'refused', permits: first.permits }
  const other = before.findLast((place) => place.permits !== permits)
  if (other !== undefined) return waitingFor([other], 'left')
  if (before.length < permits!) return HELD
  return before.length === permits ? waitingFor(before, 'left') : waitingFor(before.slice(-1), 'passed')
}

function waitingFor(behind: readonly Place[], until: Departure): Standing {
  return { state: 'waiting', behind, until }
}
