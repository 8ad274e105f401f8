import { createHash, timingSafeEqual } from 'node:crypto'
import type { Clock } from '../../platform/base/index.ts'
import { type Connection, verifyPasswordHash } from '../../platform/host/index.ts'
import { kvError } from '../../protocols/data-sets/index.ts'

/** Limit on wrong passwords from one address within `WINDOW_MS`. Above it, a correct one is refused too. */
const FAILURES_MAX = 1_000
const WINDOW_MS = 40_000

/** Checks passwords against the users of `requireAuth`, which are `user:` and a slow hash, or the Base64 SHA-1 of `user:password`. */
export class PasswordCheck {
  readonly #clock: Clock
  #users: readonly Buffer[] | undefined
  /** The user of each open connection that has logged in. */
  readonly #loggedIn = new Map<Connection, string>()
  readonly #failures = new Map<string, number>()
  #forgetAtMs = 0

  /** Without `users`, every client is admitted. */
  constructor(clock: Clock, users: readonly string[] | undefined) {
    this.#clock = clock
    this.#users = users?.map((user) => Buffer.from(user))
  }

  /** Replaces the users, and closes the connections of those that were removed. */
  setUsers(users: readonly string[]): void {
    this.#users = users.map((user) => Buffer.from(user))
    const names = new Set(users.map((user) => user.split(':', 1)[0]))
    for (const [connection, name] of this.#loggedIn) if (!names.has(name)) connection.destroy()
  }

  closed(connection: Connection): void {
    this.#loggedIn.delete(connection)
  }

  /** Rejects with `KV_AUTH_FAILED`. */
  async check(connection: Connection, credentials: string): Promise<void> {
    const { remoteHost: address, remoteAddress } = connection
    if (this.#users === undefined) return
    if (credentials === '')
      throw kvError(
        'KV_AUTH_FAILED',
        'the server requires a login (--users or requireAuth); write fenbu://user:password@host',
      )
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#forgetAtMs) {
      this.#failures.clear()
      this.#forgetAtMs = nowMs + WINDOW_MS
    }
    const failures = this.#failures.get(address) ?? 0
    if (failures >= FAILURES_MAX)
      throw kvError('KV_AUTH_FAILED', `too many wrong passwords from ${address}; retry in a minute`)
    const hash = createHash('sha1').update(credentials).digest('base64')
    const [name = '', ...password] = credentials.split(':')
    const given = Buffer.from(`${name}:${hash}`)
    if (this.#has(given)) return this.#admit(connection, name)
    for (const user of this.#users.map(String).filter((one) => one.startsWith(`${name}:$`))) {
      const isRight = await verifyPasswordHash(password.join(':'), user.slice(name.length + 1), remoteAddress)
      // The user may have been removed while the password was hashed.
      if (isRight && this.#has(Buffer.from(user))) return this.#admit(connection, name)
    }
    this.#failures.set(address, (this.#failures.get(address) ?? 0) + 1)
    throw kvError('KV_AUTH_FAILED', 'the server does not accept this user and password')
  }

  #has(given: Buffer): boolean {
    return this.#users!.some((user) => user.length === given.length && timingSafeEqual(user, given))
  }

  #admit(connection: Connection, name: string): void {
    if (!connection.closed) this.#loggedIn.set(connection, name)
  }
}
