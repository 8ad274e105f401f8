import { isFenbuError } from '../base/index.ts'
import { lockError, type Place, standing } from './core/index.ts'
import type { KeptSession } from './kept-session.ts'
import type { Entry } from './lock-session.ts'
import type { Patience } from './patience.ts'
import { Recheck } from './recheck.ts'
import { type LockWorld, pause } from './world.ts'

const RETRY_MS = 50

export interface Wish {
  /** What people call it, for messages. */
  readonly what: string
  readonly queue: string
  readonly place: Place
  /** Told if others are ahead. */
  readonly onQueued: (() => void) | undefined
}

/**
 * Stands in the queue until the place has what it asks for; gives its token. However else it ends, the place is given
 * up, even if nobody knows yet whether it was taken: nothing of a caller that went away keeps others out.
 */
export async function acquire(
  session: KeptSession,
  wish: Wish,
  patience: Patience,
  world: LockWorld,
): Promise<bigint | undefined> {
  const { queue, place } = wish
  const entering = enter(session, wish, world)
  try {
    const { places, token } = await patience.await(entering)
    if (standing(places, place.id).state !== 'held') {
      patience.queued = true
      wish.onQueued?.()
      await wait(session, wish, places, patience, world)
    } else if (places.at(-1)!.id === place.id) return token
    // Also if it never waited itself: whoever is behind it may have looked before it did.
    if (place.kind === 'permit') void session.pass(queue, place)
    return token
  } catch (error) {
    const leave = (): Promise<void> => session.leave(queue, place)
    void entering.then(leave, leave)
    throw error
  }
}

/**
 * The same place however often it is asked for: a request whose reply was lost may have run, and another place behind
 * it would wait for the first one for ever.
 */
async function enter(session: KeptSession, { what, queue, place }: Wish, world: LockWorld): Promise<Entry> {
  for (;;) {
    try {
      return await session.engine.enter(queue, place)
    } catch (cause) {
      if (!session.alive) throw session.end
      if (!isFenbuError(cause) || cause.outcome !== 'unknown')
        throw lockError('LOCK_UNREACHABLE', `${what}: the engine did not take the request`, { cause })
      await pause(world, RETRY_MS)
    }
  }
}

async function wait(
  session: KeptSession,
  { what, queue, place }: Wish,
  entered: readonly Place[],
  patience: Patience,
  world: LockWorld,
): Promise<void> {
  const ended = new AbortController()
  const unsubscribe = session.onEnd((reason) => ended.abort(reason))
  const signal = AbortSignal.any([patience.limit.signal, ended.signal])
  const recheck = new Recheck(session.engine, queue, world)
  // Between two connections no socket would keep the process alive.
  const letGo = world.keepAlive()
  let places = entered
  try {
    for (;;) {
      signal.throwIfAborted()
      const now = standing(places, place.id)
      if (now.state === 'held') return
      if (now.state === 'gone')
        throw lockError('LOCK_LOST', `${what}: the engine dropped the place in the queue`)
      if (now.state === 'refused') {
        // A process may end of this error, and its place would keep out those with the right number until its session does.
        await patience.await(session.leave(queue, place))
        throw lockError(
          'LOCK_PERMITS_DIFFER',
          `${what}: permits is ${place.permits}, and those who use it have ${now.permits}; name that number, or another semaphore`,
        )
      }
      if (patience.timeoutMs === 0) throw lockError('LOCK_TIMEOUT', `${what} is held by somebody else`)
      const placesAhead = places.findIndex(({ id }) => id === place.id)
      await recheck.due(now, placesAhead, signal)
      places = await untilAnswered(signal, world, () => patience.await(session.engine.look(queue)))
    }
  } finally {
    letGo()
    recheck.close()
    unsubscribe()
  }
}

/** Questions harm nobody: they are asked again for as long as somebody waits and the session lives. */
async function untilAnswered<Answer>(
  signal: AbortSignal,
  world: LockWorld,
  ask: () => Promise<Answer>,
): Promise<Answer> {
  for (;;) {
    signal.throwIfAborted()
    try {
      return await ask()
    } catch {
      signal.throwIfAborted()
      await pause(world, RETRY_MS)
    }
  }
}
