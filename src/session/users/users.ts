import { deviceOf, endingOf, generationIn, isLive, type SessionRecord } from '../core/index.ts'
import type { ResolvedSessionsOptions, UserId } from '../options.ts'
import { storeKey } from '../records/keys.ts'
import { LEGACY_LIFETIME_MS_MAX, type Records, UNREADABLE } from '../records/records.ts'
import type { Devices } from './devices.ts'
import { Revocation } from './revocation.ts'
import { type Entry, entriesOf } from './user-index.ts'

/** The sessions of each user: listing, the limit, and the choice of the devices that a revocation covers. */
export class Users {
  readonly #records: Records
  readonly #devices: Devices
  readonly #options: ResolvedSessionsOptions

  constructor(records: Records, devices: Devices, options: ResolvedSessionsOptions) {
    this.#records = records
    this.#devices = devices
    this.#options = options
  }

  keyOf(user: UserId): string {
    return storeKey(this.#options.namespace, 'user', `${user}`)
  }

  /** The handle is the hash of the id that the application knows. With @fastify/session 11.2, that is the generation. */
  handleOf(key: string, record: SessionRecord): string {
    const generation = generationIn(record.body)
    return generation === undefined ? key : storeKey(this.#options.namespace, 'session', generation)
  }

  /**
   * Returns the live sessions, the latest login first. A device that is regenerating can have two, and is listed once.
   * Records that cannot be decoded are left out, so that one of them does not lock the user out.
   */
  async list(userKey: string): Promise<Entry[]> {
    const entries = await entriesOf(this.#records, userKey)
    const nowMs = this.#records.environment.nowMs()
    const latest = new Map<string, Entry>()
    for (const entry of entries) {
      const { record, device } = entry
      if (record.owner?.key !== userKey || !isLive(record, nowMs)) continue
      if (record.lastSeenAtMs > (latest.get(device)?.record.lastSeenAtMs ?? 0)) latest.set(device, entry)
    }
    return [...latest.values()].sort(
      (a, b) => b.record.owner!.sinceMs - a.record.owner!.sinceMs || (a.key < b.key ? -1 : 1),
    )
  }

  /** The time for a new login. Under a limit it must count as the latest, even if the clock of another machine is ahead. */
  async loginTime(userKey: string, nowMs: number): Promise<number> {
    if (this.#options.maxSessionsPerUser === undefined) return nowMs
    const [latest] = await this.list(userKey)
    return Math.max(nowMs, (latest?.record.owner?.sinceMs ?? 0) + 1)
  }

  /**
   * Runs after a login is stored. Concurrent logins sort the same records the same way, so they keep the same ones.
   * Returns false if there is no limit.
   */
  async enforceLimit({ owner }: SessionRecord): Promise<boolean> {
    const limit = this.#options.maxSessionsPerUser
    if (limit === undefined || owner === undefined) return false
    const oldest = new Set((await this.list(owner.key)).slice(limit).map(({ device }) => device))
    if (oldest.size > 0) await this.#revoke(owner.key, ({ device }) => oldest.has(device))
    return true
  }

  /** Ends all devices but the one that has or had `keptHandle`, and counts those that had a session. */
  async revokeAll(userKey: string, keptHandle: string | undefined): Promise<number> {
    const kept = keptHandle === undefined ? new Set() : await this.#resolve(userKey, keptHandle)
    const isCovered = ({ key, device }: Entry): boolean => !kept.has(key) && !kept.has(device)

    // Destroying comes first, because a full store may refuse the marker.
    const ended = await this.#revoke(userKey, isCovered)
    await this.#records.end(this.#markerKey(userKey), LEGACY_LIFETIME_MS_MAX)

    // A session that entered the index meanwhile has not seen the marker.
    return new Set([...ended, ...(await this.#revoke(userKey, isCovered))]).size
  }

  /** Ends the device that has or had `handle`. Returns true if it had a session. */
  async revokeDevice(userKey: string, handle: string): Promise<boolean> {
    const named = await this.#resolve(userKey, handle)
    const isCovered = ({ key, device }: Entry): boolean => named.has(key) || named.has(device)
    // The handle is read too, because Redis Cluster can lose an entry of the index.
    return (await this.#revoke(userKey, isCovered, handle)).size > 0
  }

  /**
   * True if `revokeAll` ran at or after `sinceMs`. Only sessions that are in no index are checked with it: those of
   * connect-redis, and those that have expired.
   */
  async wasRevokedSince(userKey: string | undefined, sinceMs: number): Promise<boolean> {
    const marker = userKey && (await this.#records.read(this.#markerKey(userKey)))
    return !!marker && marker.record.retainUntilMs - LEGACY_LIFETIME_MS_MAX >= sinceMs
  }

  /** Returns the handle, and the ids of the devices that have or had it. */
  async #resolve(userKey: string, handle: string): Promise<Set<string>> {
    const before = await this.#records.read(handle, UNREADABLE)
    const entries = await entriesOf(this.#records, userKey)
    // The handle of a generation has no record until a regeneration leaves a tombstone there, which may have happened while
    // the index was read.
    const stored = before ?? (await this.#records.read(handle, UNREADABLE))

    const named = new Set([handle, deviceOf(handle, stored?.record)])
    for (const { key, record, device } of entries) {
      const handles = endingOf(record).handles ?? [this.handleOf(key, record)]
      if (handles.includes(handle)) named.add(device)
    }
    return named
  }

  #revoke(userKey: string, isCovered: (entry: Entry) => boolean, alsoKey?: string): Promise<Set<string>> {
    return new Revocation(this.#records, this.#devices, userKey).run(isCovered, alsoKey)
  }

  #markerKey(userKey: string): string {
    return storeKey(this.#options.namespace, 'revoked', userKey)
  }
}
