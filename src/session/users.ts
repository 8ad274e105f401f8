import { invalidOption } from '../base/index.ts'
import { SNAPSHOT_KEYS_MAX } from './backends/backend.ts'
import { endingOf, generationIn, isLive, originOf, parseBody, type SessionRecord } from './core/index.ts'
import { storeKey } from './keys.ts'
import { isUserId, type ResolvedSessionsOptions, type UserId } from './options.ts'
import type { Problems } from './problems.ts'
import { type Records, UNREADABLE, type Versioned } from './records.ts'
import { LEGACY_LIFETIME_MS_MAX } from './take-over.ts'

/** Calls in flight at once when all sessions of a user are read or destroyed. */
const BATCH = 16
/** A fence must outlast the regenerations that were in flight when it was written. */
const FENCE_MS = 86_400_000

/** A live session of a user. */
export interface Listed extends Versioned {
  readonly key: string
}

/** Selects sessions of a user. */
type Filter = (key: string, origin: string) => boolean

/**
 * The sessions of each user: listing, the limit, and revocation.
 *
 * A device that regenerates its session moves from key to key, so listing and destroying alone could miss it. `regenerate`
 * (1) stores the successor, (2) replaces the old record by a tombstone with the device's origin, and (3) reads the device's
 * fence. After (1), every listing has one of the two keys. A revocation either destroys the old record, which makes (2)
 * fail, or finds that tombstone. It then writes the fence and lists once more: a successor that has passed (3) is in the
 * second listing, and any later one finds the fence and is destroyed before its id is disclosed.
 */
export class Users {
  readonly #records: Records
  readonly #options: ResolvedSessionsOptions
  readonly #problems: Problems

  constructor(records: Records, options: ResolvedSessionsOptions, problems: Problems) {
    this.#records = records
    this.#options = options
    this.#problems = problems
  }

  keyOf(user: UserId): string {
    return storeKey(this.#options.namespace, 'user', `${user}`)
  }

  /** Returns the key of the user that the fields of a session name. */
  keyIn(body: string): string | undefined {
    const user = this.#options.userOf(parseBody(body))
    if (user === undefined || user === null) return undefined
    if (!isUserId(user))
      throw invalidOption(
        'sessions',
        'the result of userOf',
        user,
        'a non-empty string, a number or undefined',
      )
    return this.keyOf(user)
  }

  /** Like `keyIn`, for fields that may be older than `userOf`. If that fails on them, they name no user, and stay usable. */
  storedKeyIn(body: string): string | undefined {
    try {
      return this.keyIn(body)
    } catch (error) {
      this.#problems.report('userOf', error)
      return undefined
    }
  }

  /**
   * Returns the live sessions, the latest login first. A device that is regenerating has two records, and is listed once.
   * Records that cannot be decoded are left out, so that one of them does not lock the user out.
   */
  async list(userKey: string): Promise<Listed[]> {
    const devices = new Map<string, Listed>()
    await inBatches(await this.#records.keysOf(userKey), async (key) => {
      const stored = await this.#records.read(key, UNREADABLE)
      if (stored === undefined || !isLiveOf(userKey, stored.record)) return
      const origin = originOf(key, stored.record)
      if (stored.record.lastSeenAtMs > (devices.get(origin)?.record.lastSeenAtMs ?? 0))
        devices.set(origin, { key, ...stored })
    })
    return [...devices.values()].sort(
      (a, b) => b.record.owner!.sinceMs - a.record.owner!.sinceMs || (a.key < b.key ? -1 : 1),
    )
  }

  /** The handle is the hash of the id that the application knows. With @fastify/session 11.2, that is the generation. */
  handleOf(key: string, record: SessionRecord): string {
    const generation = generationIn(record.body)
    return generation === undefined ? key : storeKey(this.#options.namespace, 'session', generation)
  }

  /** Runs after a login is stored. Concurrent logins sort the same records the same way, so they keep the same ones. */
  async enforceLimit({ owner }: SessionRecord): Promise<void> {
    const limit = this.#options.maxSessionsPerUser
    if (limit === undefined || owner === undefined) return
    const oldest = (await this.list(owner.key)).slice(limit)
    const origins = new Set(oldest.map(({ key, record }) => originOf(key, record)))
    if (origins.size > 0) await this.#revoke(owner.key, (_, origin) => origins.has(origin))
  }

  /** Ends all sessions but those of the device that has or had `keptHandle`, and counts them. */
  async revokeAll(userKey: string, keptHandle: string | undefined): Promise<number> {
    const [keptKey, record] = keptHandle === undefined ? [] : await this.#resolve(userKey, keptHandle)
    const kept = keptKey && originOf(keptKey, record)
    const isCovered: Filter = (key, origin) => key !== keptKey && origin !== kept
    // Destroying comes first, because a full store may refuse the marker.
    const ended = await this.#revoke(userKey, isCovered)
    await this.#records.end(this.#revokedKey(userKey), { retainMs: LEGACY_LIFETIME_MS_MAX })
    // This finds the sessions that were indexed before the marker, and any that a listing of several pages has missed.
    for (;;) {
      const [keys, count] = [await this.#records.keysOf(userKey), ended.size]
      for (const origin of await this.#revoke(userKey, isCovered, keys)) ended.add(origin)
      if (keys.length <= SNAPSHOT_KEYS_MAX || ended.size === count) return ended.size
    }
  }

  /** Ends the session of the device that has or had `handle`. Returns true if it was live. */
  async revokeDevice(userKey: string, handle: string): Promise<boolean> {
    const [found, record] = await this.#resolve(userKey, handle)
    const device = originOf(found, record)
    let keys = new Set(await this.#records.keysOf(userKey))
    // A listing of several pages can miss a device that regenerates meanwhile.
    if (keys.size > SNAPSHOT_KEYS_MAX && endingOf(record).origin !== undefined) {
      await this.#fence(userKey, device)
      keys = new Set(await this.#records.keysOf(userKey))
    }
    if (record && isLiveOf(userKey, record)) keys.add(found)
    const isCovered: Filter = (key, origin) => key === found || origin === device
    return (await this.#revoke(userKey, isCovered, [...keys])).size > 0
  }

  /** True if a revocation has fenced the device. */
  async isFenced(userKey: string, origin: string): Promise<boolean> {
    return (await this.#records.read(this.#fenceKey(userKey, origin))) !== undefined
  }

  /**
   * True if `revokeAll` ran at or after `sinceMs`. Sessions that are in no index, such as those of connect-redis, are checked
   * with it when they are presented.
   */
  async isRevoked(userKey: string | undefined, sinceMs: number): Promise<boolean> {
    const marker = userKey && (await this.#records.read(this.#revokedKey(userKey)))
    return !!marker && marker.record.retainUntilMs - LEGACY_LIFETIME_MS_MAX >= sinceMs
  }

  /** Returns the key that a handle stands for, and its record. */
  async #resolve(userKey: string, handle: string): Promise<[string, SessionRecord | undefined]> {
    const stored = await this.#records.read(handle, UNREADABLE)
    if (stored) return this.#follow(userKey, handle, stored.record)
    const listed = (await this.list(userKey)).find(({ key, record }) => this.handleOf(key, record) === handle)
    if (listed) return [listed.key, listed.record]
    // A generation gets a tombstone before it is replaced.
    return [handle, (await this.#records.read(handle, UNREADABLE))?.record]
  }

  /**
   * Returns the key and record to which a session was regenerated, or else its own. A write by release cb9c403 drops the origin
   * of a record, and only the chain of tombstones leads to the device then.
   */
  async #follow(userKey: string, key: string, record: SessionRecord): Promise<[string, SessionRecord]> {
    let found: [string, SessionRecord] = [key, record]
    if (successorOf(record) === undefined) return found
    const indexed = await this.#records.keysOf(userKey)
    await inBatches(indexed, async (candidate) => {
      const stored = await this.#records.read(candidate, UNREADABLE)
      if (stored === undefined || !isLiveOf(userKey, stored.record)) return
      if (originOf(candidate, stored.record) === originOf(key, record)) found = [candidate, stored.record]
    })
    // Stopping at an indexed key ends the loop even if the device keeps regenerating.
    while (found[0] === key || !indexed.includes(found[0])) {
      const successor = successorOf(found[1])
      const stored = successor && (await this.#records.read(successor, UNREADABLE))
      if (!stored) break
      found = [successor, stored.record]
    }
    return found
  }

  /** Returns the origins of the devices whose sessions it ended. */
  async #revoke(userKey: string, isCovered: Filter, keys?: readonly string[]): Promise<Set<string>> {
    const ended = new Set<string>()
    /** Origins of the sessions that were found regenerated, by key. */
    const regenerated = new Map<string, string>()
    const destroy = async (key: string): Promise<void> => {
      const stored = await this.#records.read(key, UNREADABLE)
      const origin = originOf(key, stored?.record)
      if (stored === undefined || !isCovered(key, origin)) return
      // A record that this version cannot read may be live for a later one. So may an expired one, where a clock is behind.
      const isOwn = stored.record === UNREADABLE || stored.record.owner?.key === userKey
      const last = isOwn ? await this.#records.end(key, { expected: stored }) : stored.record
      if (endingOf(last).origin !== undefined) regenerated.set(key, origin)
      if (isOwn && last && isLive(last, Date.now())) ended.add(origin)
    }
    await inBatches(keys ?? (await this.#records.keysOf(userKey)), destroy)
    if (regenerated.size === 0) return ended
    await inBatches([...new Set(regenerated.values())], (origin) => this.#fence(userKey, origin))
    const listed = new Set(await this.#records.keysOf(userKey))
    // A key that has left the index since was live at the first listing. One that stays may be left over from a late save.
    for (const [key, origin] of regenerated) if (!listed.has(key)) ended.add(origin)
    await inBatches([...listed], destroy)
    return ended
  }

  async #fence(userKey: string, origin: string): Promise<void> {
    await this.#records.end(this.#fenceKey(userKey, origin), { retainMs: FENCE_MS })
  }

  #fenceKey(userKey: string, origin: string): string {
    return storeKey(this.#options.namespace, 'fence', `${userKey}/${origin}`)
  }

  #revokedKey(userKey: string): string {
    return storeKey(this.#options.namespace, 'revoked', userKey)
  }
}

/** The key to which a session was regenerated with the same user. */
function successorOf(record: SessionRecord): string | undefined {
  const { successor, origin } = endingOf(record)
  return origin && successor
}

function isLiveOf(userKey: string, record: SessionRecord): boolean {
  return record.owner?.key === userKey && isLive(record, Date.now())
}

async function inBatches<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += BATCH) await Promise.all(items.slice(at, at + BATCH).map(work))
}
