import type { Clock } from '../../../../platform/base/index.ts'
import type { Id } from '../../../../protocols/zookeeper/index.ts'
import { type Identities, type Session, SUPER } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import { type ResolvedServerOptions, SESSION_TICKS } from './options.ts'

/** Limit on the identities of one connection. */
const IDENTITIES_MAX = 32
const CREDENTIAL_BYTES_MAX = 256
/** Session, generation, lengths. */
const IDENTIFY_OVERHEAD_BYTES = 24
const ID_OVERHEAD_BYTES = 8
const UTF8_BYTES_MAX = 3

/** The server-wide state that authentication uses. */
interface Authority {
  readonly options: ResolvedServerOptions
  readonly logins: Logins
  readonly sha1: CoordinatorWorld['sha1']
  readonly verifyPassword: CoordinatorWorld['verifyPassword']
}

/** The identities of one connection: its address, followed by its authenticated users. */
export class Authentication {
  identities: Identities
  /**
   * True if the connection may send requests: `requireAuth` is empty, or it has authenticated as one of those users.
   */
  isAdmitted: boolean
  readonly #remoteHost: string
  readonly #address: string
  readonly #coordinator: Authority

  constructor(remoteHost: string, coordinator: Authority) {
    this.#remoteHost = remoteHost
    // A dual-stack listener reports an IPv4 address as an IPv4-mapped IPv6 address.
    this.#address = remoteHost.replace(/^::ffff:/, '')
    this.#coordinator = coordinator
    this.identities = [{ scheme: 'ip', id: this.#address }]
    this.isAdmitted = coordinator.options.requireAuth.length === 0
  }

  /**
   * Handles an auth packet of the client at `host:port`. The result is false if the credentials are rejected, and a promise
   * if the user has a slow hash.
   */
  prove(scheme: string, credentials: Uint8Array | null, client: string): boolean | Promise<boolean> {
    const { options, sha1, logins, verifyPassword } = this.#coordinator
    const proved = identitiesOf(scheme, credentials, this.#address, options.superDigest, sha1)
    // The first attempt was counted with the session. Above the limit, a correct password is rejected like a wrong one.
    if (proved === undefined || (this.isAdmitted && !logins.begin(this.#remoteHost))) return false
    if (scheme !== 'digest') return this.#accept(proved, undefined)
    const [name = '', ...password] = new TextDecoder().decode(credentials!).split(':')
    if (proved.some((identity) => identity === SUPER || options.requireAuth.includes(identity.id)))
      return this.#accept(proved, name)
    const hashes = options.requireAuth.flatMap((user) =>
      user.startsWith(`${name}:$`) ? user.slice(name.length + 1) : [],
    )
    if (hashes.length === 0 || verifyPassword === undefined) return this.#accept(proved, undefined)
    // The user may be removed while the password is hashed.
    const isRight = async (hash: string): Promise<boolean> =>
      (await verifyPassword(password.join(':'), hash, client)) &&
      this.#coordinator.options.requireAuth.includes(`${name}:${hash}`)
    return Promise.all(hashes.map(isRight)).then((results) =>
      this.#accept(proved, results.includes(true) ? name : undefined),
    )
  }

  /** `user` is the name of the configured user whose password was right. */
  #accept(identities: Identities, user: string | undefined): boolean {
    const { options, logins } = this.#coordinator
    if (user !== undefined) logins.proved(this.#remoteHost)
    this.isAdmitted ||= user !== undefined
    if (!this.isAdmitted) return false
    const isSuper = user !== undefined && options.superUsers.includes(user) && !identities.includes(SUPER)
    const proved = isSuper ? [SUPER, ...identities] : identities
    const added = proved.filter(
      ({ scheme, id }) => !this.identities.some((known) => known.scheme === scheme && known.id === id),
    )
    if (this.identities.length + added.length > IDENTITIES_MAX) return false
    this.identities = [...this.identities, ...added]
    return true
  }
}

/** Limit on unauthenticated logins from one address within the maximum session timeout. */
export const UNPROVED_LOGINS_MAX = 1_000

/**
 * Rate limit for logins under `requireAuth`. The protocol grants a session before it receives a password, so this
 * bounds both the unauthenticated sessions of an address and its password attempts, including those on admitted
 * connections.
 */
export class Logins {
  readonly #clock: Clock
  readonly #options: ResolvedServerOptions
  readonly #unproved = new Map<string, number>()
  #forgetAtMs = 0

  constructor(clock: Clock, options: ResolvedServerOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** Counts an attempt. Returns false if the address has reached its limit. */
  begin(address: string): boolean {
    if (this.#options.requireAuth.length === 0) return true
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#forgetAtMs) {
      this.#unproved.clear()
      this.#forgetAtMs = nowMs + this.#options.tickMs * SESSION_TICKS.MAX
    }
    const count = this.#unproved.get(address) ?? 0
    if (count >= UNPROVED_LOGINS_MAX) return false
    this.#unproved.set(address, count + 1)
    return true
  }

  proved(address: string): void {
    const count = this.#unproved.get(address) ?? 0
    if (count > 0) this.#unproved.set(address, count - 1)
  }
}

/**
 * The sessions whose client has connected to this server, and has not authenticated anywhere since. The protocol renews a session
 * before it receives a password, so a client whose user was removed could keep its locks by reconnecting.
 *
 * Such a handshake is refused in the end. Granting it without renewing the session would make the client overestimate its lease.
 */
export class UnprovedSessions {
  readonly #clock: Clock
  #sinceMs = new WeakMap<Session, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records a handshake that still needs its password. */
  add(session: Session): void {
    if (!this.#sinceMs.has(session)) this.#sinceMs.set(session, this.#clock.monotonicMs())
  }

  proved(session: Session): void {
    this.#sinceMs.delete(session)
  }

  /** True if the client has had a whole session timeout to authenticate. */
  isOverdue(session: Session): boolean {
    const sinceMs = this.#sinceMs.get(session)
    return sinceMs !== undefined && this.#clock.monotonicMs() - sinceMs > session.timeoutMs
  }

  /** For an outage, in which no client could authenticate. */
  clear(): void {
    this.#sinceMs = new WeakMap()
  }
}

/** Upper bound on the size of an identify command for these identities. */
export function identifyBytes(identities: Identities): number {
  const ofOne = ({ scheme, id }: Id): number =>
    ID_OVERHEAD_BYTES + UTF8_BYTES_MAX * (scheme.length + id.length)
  return identities.reduce((sum, identity) => sum + ofOne(identity), IDENTIFY_OVERHEAD_BYTES)
}

/**
 * The identities that an auth packet proves, as with ZooKeeper's providers, or undefined for an unknown scheme. A
 * digest credential is `user:password`, and the identity holds its SHA-1, so an ACL reveals no password.
 */
function identitiesOf(
  scheme: string,
  credentials: Uint8Array | null,
  address: string,
  superDigest: string,
  sha1: (bytes: Uint8Array) => string,
): Identities | undefined {
  if (scheme === 'ip') return [{ scheme, id: address }]
  if (scheme !== 'digest' || credentials === null || credentials.length > CREDENTIAL_BYTES_MAX)
    return undefined
  const user = new TextDecoder().decode(credentials).split(':', 1)[0]
  const digest = { scheme, id: `${user}:${sha1(credentials)}` }
  return digest.id === superDigest ? [SUPER, digest] : [digest]
}
