import {
  type Accounts,
  ALL_PERMISSIONS,
  INITIAL_USER,
  type PasswordHash,
  type Permissions,
  type TopicPatterns,
  type TopicPermissions,
} from './accounts.ts'
import type { Peer } from './connection/client-link.ts'

/** A user of the message broker. */
export interface UserDefinition {
  readonly name: string
  /** Without a password, the user can log in only with a client certificate of the same name. */
  readonly password?: string
  /** Instead of `password`, the `passwordHash` that `fenbu user add` writes. */
  readonly passwordHash?: string
  /** The permissions by virtual host. The user cannot access other virtual hosts. */
  readonly permissions: Readonly<Record<string, Permissions>>
  /** Allows password logins only from localhost. */
  readonly isLocal?: boolean
  /** The user's roles in the management API: `management`, `monitoring` or `administrator`. Default: `management`. */
  readonly tags?: readonly string[]
}

/** The users of a broker by their origin. */
export interface UserOverview {
  /** The number of configured users. */
  readonly configured: number
  /** The names of the users that were imported or created through the management API. */
  readonly stored: readonly string[]
  readonly storedAdministrators: readonly string[]
  /** True if `guest` is an administrator with the password `guest`, and not configured. It is then not in `stored`. */
  readonly hasDefaultGuest: boolean
}

export type Access = keyof Permissions

/** Stands for "no user is configured". The broker then has `INITIAL_USER`, which the management API can change. */
export const GUEST: UserDefinition = {
  name: 'guest',
  password: 'guest',
  permissions: { '/': ALL_PERMISSIONS },
  isLocal: true,
}

/** Returns true if the password has this hash. */
export type PasswordVerifier = (password: string, stored: PasswordHash) => boolean

/** Checks a password against the `passwordHash` of a configured user, for the client at `host:port`. Never rejects. */
export type SlowPasswordVerifier = (password: string, hash: string, client: string) => Promise<boolean>

/** The result of a login: undefined if it is refused, and a promise if the user has a slow hash. */
export type Login = User | undefined | Promise<User | undefined>

/** An authenticated user. A change of its permissions or tags takes effect at once. */
export class User {
  readonly name: string
  readonly #table: UserTable

  constructor(name: string, table: UserTable) {
    this.name = name
    this.#table = table
  }

  mayEnter(virtualHost: string): boolean {
    return this.#table.permissions(this.name, virtualHost) !== undefined
  }

  may(access: Access, virtualHost: string, name: string): boolean {
    const permissions = this.#table.permissions(this.name, virtualHost)
    return permissions !== undefined && patternOf(permissions, access).test(name)
  }

  mayUseTopic(
    access: keyof TopicPatterns,
    virtualHost: string,
    exchange: string,
    routingKey: string,
  ): boolean {
    const permissions = this.#table.topicPermissions(this.name, virtualHost, exchange)
    return permissions === undefined || patternOf(permissions.patterns, access).test(routingKey)
  }
}

/**
 * The configured users and those in the log. The configuration takes precedence, and a stored `guest` exists only while no
 * user is configured.
 */
export class UserTable {
  #configured: ReadonlyMap<string, UserDefinition> = new Map()
  readonly #accounts: () => Accounts
  readonly #verify: PasswordVerifier
  readonly #verifySlowly: SlowPasswordVerifier | undefined

  constructor(
    definitions: readonly UserDefinition[],
    accounts: () => Accounts,
    verify: PasswordVerifier,
    verifySlowly?: SlowPasswordVerifier,
  ) {
    this.configure(definitions)
    this.#accounts = accounts
    this.#verify = verify
    this.#verifySlowly = verifySlowly
  }

  /** Replaces the configured users. */
  configure(definitions: readonly UserDefinition[]): void {
    const configured = definitions.length === 1 && definitions[0] === GUEST ? [] : definitions
    this.#configured = new Map(configured.map((definition) => [definition.name, definition]))
  }

  /** Returns undefined if the name or password is wrong, or if a local user connects from another host. */
  byPassword(
    name: string,
    password: string,
    { address, isLoopback }: Pick<Peer, 'address' | 'isLoopback'>,
  ): Login {
    const found = this.#find(name)
    const userIf = (isRight: boolean): User | undefined =>
      found === undefined || !isRight || (found.definition.isLocal && !isLoopback)
        ? undefined
        : new User(name, this)
    const hash = found?.definition.passwordHash
    // The user may be removed while the password is hashed.
    if (hash !== undefined)
      return this.#verifySlowly?.(password, hash, address).then((isRight) =>
        userIf(isRight && this.#configured.get(name)?.passwordHash === hash),
      )
    // Hash and compare even for an unknown user, so that timing does not reveal which users exist.
    const hasHash = this.#verify(password, found?.stored ?? INITIAL_USER)
    return userIf(isSame(password, found?.definition.password ?? `${password}.`) || hasHash)
  }

  byCertificate(name: string): User | undefined {
    return this.has(name) ? new User(name, this) : undefined
  }

  has(name: string): boolean {
    return this.isConfigured(name) ? this.#configured.has(name) : this.#accounts().users.has(name)
  }

  names(): string[] {
    const all = new Set([...this.#configured.keys(), ...this.#accounts().users.keys()])
    return [...all].filter((name) => this.has(name))
  }

  /** True if the well-known login `guest:guest` works, whether it is the initial one or an import has set it again. */
  hasGuestLogin(): boolean {
    if (this.isConfigured(GUEST.name)) return false
    return this.byPassword(GUEST.name, GUEST.password!, { address: '', isLoopback: true }) !== undefined
  }

  overview(): UserOverview {
    const isAdministrator = (name: string): boolean => this.tags(name).includes('administrator')
    const hasDefaultGuest = isAdministrator(GUEST.name) && this.hasGuestLogin()
    const stored = this.names().filter(
      (name) => !this.isConfigured(name) && !(hasDefaultGuest && name === GUEST.name),
    )
    return {
      configured: this.#configured.size,
      stored,
      storedAdministrators: stored.filter(isAdministrator),
      hasDefaultGuest,
    }
  }

  /** The names of the configured users that also have a stored password. */
  shadowed(): string[] {
    const { users } = this.#accounts()
    return [...this.#configured.keys()].filter(
      (name) => users.has(name) && users.get(name)!.algorithm !== INITIAL_USER.algorithm,
    )
  }

  tags(name: string): readonly string[] {
    const found = this.#find(name)
    return found === undefined ? [] : (found.definition.tags ?? ['management'])
  }

  permissions(name: string, host: string): Permissions | undefined {
    if (this.hasConfiguredPermissions(name, host)) return this.#configured.get(name)!.permissions[host]
    return this.has(name) ? this.#accounts().permissions.get(name)?.get(host) : undefined
  }

  topicPermissions(name: string, host: string, exchange: string): TopicPermissions | undefined {
    return this.#accounts().topicPermissions(name, host, exchange)
  }

  /** True if the configuration decides whether this user exists, so that the log cannot change it. */
  isConfigured(name: string): boolean {
    return this.#configured.has(name) || (name === GUEST.name && this.#configured.size > 0)
  }

  hasConfiguredPermissions(name: string, host: string): boolean {
    return Object.hasOwn(this.#configured.get(name)?.permissions ?? {}, host)
  }

  #find(
    name: string,
  ): { definition: Omit<UserDefinition, 'permissions'>; stored?: PasswordHash } | undefined {
    if (this.isConfigured(name)) {
      const definition = this.#configured.get(name)
      return definition && { definition }
    }
    const stored = this.#accounts().users.get(name)
    if (stored === undefined) return undefined
    const initial = stored.algorithm === INITIAL_USER.algorithm && { password: GUEST.password! }
    return { definition: { name, tags: stored.tags, isLocal: name === GUEST.name, ...initial }, stored }
  }
}

const compiled = new WeakMap<object, Partial<Record<Access, RegExp>>>()

function patternOf<Key extends Access>(permissions: Readonly<Record<Key, string>>, access: Key): RegExp {
  const patterns = compiled.get(permissions) ?? {}
  const pattern = patterns[access] ?? compilePattern(permissions[access])
  patterns[access] = pattern
  compiled.set(permissions, patterns)
  return pattern
}

/** As in RabbitMQ, patterns are not anchored, and an empty pattern matches only the empty name. */
export function compilePattern(pattern: string): RegExp {
  return new RegExp(pattern === '' ? '^$' : pattern, 'u')
}

/** Constant-time comparison. */
function isSame(given: string, wanted: string): boolean {
  let difference = given.length ^ wanted.length
  for (let i = 0; i < given.length; i++)
    difference |= given.charCodeAt(i) ^ wanted.charCodeAt(i % wanted.length)
  return difference === 0
}
