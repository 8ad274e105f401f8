import type { Clock } from '../../../base/index.ts'
import { type Identities, SUPER } from '../tree/acl-table.ts'
import type { Id } from '../wire/acl.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import { type ResolvedServerOptions, SESSION_TICKS } from './options.ts'

/** A connection is somebody else at most so many times. */
const IDENTITIES_MAX = 32
const CREDENTIAL_BYTES_MAX = 256
/** Session, generation, lengths. */
const IDENTIFY_OVERHEAD_BYTES = 24
const ID_OVERHEAD_BYTES = 8
const UTF8_BYTES_MAX = 3

/** What all connections of a server are judged by. */
interface Authority {
  readonly options: ResolvedServerOptions
  readonly logins: Logins
  readonly sha1: CoordinatorWorld['sha1']
}

/** Who a connection is: first by its address, then by what it proves. */
export class Authentication {
  identities: Identities
  /** It may make requests: nothing is required, or it has proved to be one of `requireAuth`. */
  isAdmitted: boolean
  readonly #remoteHost: string
  readonly #address: string
  readonly #coordinator: Authority

  constructor(remoteHost: string, coordinator: Authority) {
    this.#remoteHost = remoteHost
    // A listener for both families shows an IPv4 address inside an IPv6 one.
    this.#address = remoteHost.replace(/^::ffff:/, '')
    this.#coordinator = coordinator
    this.identities = [{ scheme: 'ip', id: this.#address }]
    this.isAdmitted = coordinator.options.requireAuth.length === 0
  }

  /** False if the credentials are refused. */
  prove(scheme: string, credentials: Uint8Array | null): boolean {
    const { options, sha1 } = this.#coordinator
    const proved = identitiesOf(scheme, credentials, this.#address, options.superDigest, sha1)
    if (proved === undefined || !this.#admit(proved)) return false
    const added = proved.filter(
      ({ scheme, id }) => !this.identities.some((known) => known.scheme === scheme && known.id === id),
    )
    if (this.identities.length + added.length > IDENTITIES_MAX) return false
    this.identities = [...this.identities, ...added]
    return true
  }

  #admit(proved: Identities): boolean {
    const { options, logins } = this.#coordinator
    // The first try was counted with the session. Beyond the bound a right password is refused like a wrong one.
    if (this.isAdmitted && !logins.begin(this.#remoteHost)) return false
    const isUser = proved.some((identity) => identity === SUPER || options.requireAuth.includes(identity.id))
    if (isUser) logins.proved(this.#remoteHost)
    this.isAdmitted ||= isUser
    return this.isAdmitted
  }
}

/** Of one address, within the longest life of a session. */
export const UNPROVED_LOGINS_MAX = 1_000

/**
 * The protocol gives a session before it hears a password. Under `requireAuth` this bounds how many sessions an address
 * gets without one, and how many passwords it can try, on those and on connections that were admitted.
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

  /** False if the address has had too many. */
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

/** Not less than what these take in an entry of the log. */
export function identifyBytes(identities: Identities): number {
  const ofOne = ({ scheme, id }: Id): number =>
    ID_OVERHEAD_BYTES + UTF8_BYTES_MAX * (scheme.length + id.length)
  return identities.reduce((sum, identity) => sum + ofOne(identity), IDENTIFY_OVERHEAD_BYTES)
}

/**
 * What the credentials of an auth packet prove, as ZooKeeper's providers see it; undefined for an unknown scheme. A
 * digest is `user:password`, and the identity holds its SHA-1, so whoever reads an ACL learns no password.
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
