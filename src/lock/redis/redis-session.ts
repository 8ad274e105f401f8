import type { RedisEngine, RedisScript } from '../../engines/index.ts'
import { type Departure, labelOf, lockError, type Place, placeOf } from '../core/index.ts'
import { firstOf } from '../first-of.ts'
import type { Entry, LockSession } from '../lock-session.ts'
import { renewalLimit } from '../renewal-limit.ts'
import { ENTER, LEAVE, LOOK, PASS, RENEW, STATE } from './scripts.ts'

/**
 * Places have a life of their own on the server, which renewals prolong. There are no tokens: a Redis that restarts
 * without its last writes, or a replica that takes over without them, has forgotten who held what and would count anew.
 */
export class RedisLockSession implements LockSession {
  readonly ttlMs: number
  readonly tokenDomain = undefined
  readonly records = undefined
  readonly #engine: RedisEngine
  /** The own places of each queue, from when they are asked for: their life runs while the reply is on its way. */
  readonly #own = new Map<string, Set<string>>()
  /** Those that the server is not known to have. */
  readonly #entering = new Set<string>()
  #ended: (reason: Error) => void = () => {}

  constructor(engine: RedisEngine, ttlMs: number) {
    this.#engine = engine
    this.ttlMs = ttlMs
  }

  async enter(queue: string, place: Place): Promise<Entry> {
    const member = memberOf(place)
    this.#own.set(queue, (this.#own.get(queue) ?? new Set()).add(member))
    this.#entering.add(member)
    const places = await this.#run(ENTER, queue, [member, String(this.ttlMs)])
    this.#entering.delete(member)
    return { places: placesOf(places), token: undefined }
  }

  async look(queue: string): Promise<readonly Place[]> {
    return placesOf(await this.#run(LOOK, queue, []))
  }

  async departed(
    queue: string,
    places: readonly Place[],
    how: Departure,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(places, signal, async (place, wake) => {
      const member = memberOf(place)
      const unsubscribe = await this.#engine.subscribe(`${keysOf(queue)[0]}:${member}`, wake)
      const state = await this.#run(STATE, queue, [member]).catch((error: unknown) => {
        unsubscribe()
        throw error
      })
      const lastsMs = Number(state)
      if (lastsMs === 0 || (lastsMs < 0 && how === 'passed')) wake()
      // Nobody speaks for the dead.
      const timer = setTimeout(wake, lastsMs < 0 ? this.ttlMs : lastsMs)
      return () => {
        clearTimeout(timer)
        unsubscribe()
      }
    })
  }

  async pass(queue: string, place: Place): Promise<void> {
    await this.#run(PASS, queue, [memberOf(place)])
  }

  async leave(queue: string, place: Place): Promise<void> {
    const own = this.#own.get(queue)
    own?.delete(memberOf(place))
    if (own?.size === 0) this.#own.delete(queue)
    this.#entering.delete(memberOf(place))
    await this.#run(LEAVE, queue, [memberOf(place)])
  }

  async renew(): Promise<void> {
    const queues = [...this.#own].map(([queue, members]) => this.#renew(queue, members))
    await Promise.all(queues.length > 0 ? queues : [this.#engine.ready(renewalLimit(this.ttlMs))])
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  async close(): Promise<void> {
    const places = [...this.#own].flatMap(([queue, members]) =>
      placesOf([...members]).map((place) => this.leave(queue, place)),
    )
    await Promise.allSettled(places)
  }

  async #renew(queue: string, members: ReadonlySet<string>): Promise<void> {
    const args = [String(this.ttlMs), ...members]
    const gone = (await this.#engine.run(
      RENEW,
      keysOf(queue),
      args,
      renewalLimit(this.ttlMs),
    )) as readonly string[]
    const lost = gone.find((member) => members.has(member) && !this.#entering.has(member))
    if (lost === undefined) return
    const reason = lockError(
      'LOCK_LOST',
      `${this.#engine.url} has no place ${lost} in the queue ${queue} any more`,
    )
    this.#ended(reason)
    throw reason
  }

  async #run(script: RedisScript, queue: string, args: readonly string[]): Promise<unknown> {
    return await this.#engine.run(script, keysOf(queue), args)
  }
}

/** In one slot of a cluster, whatever the name of the lock. */
function keysOf(queue: string): readonly string[] {
  return ['places', 'ends', 'passed'].map((part) => `fenbu:{${queue}}:${part}`)
}

function memberOf(place: Place): string {
  return `${place.id}:${labelOf(place)}`
}

function placesOf(members: unknown): readonly Place[] {
  return (members as readonly string[]).map((member) => {
    const [id, label] = member.split(':') as [string, string]
    return placeOf(id, label)
  })
}
