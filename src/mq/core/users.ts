/** A user's permissions in one virtual host, as in RabbitMQ: regular expressions for queue and exchange names. */
export interface Permissions {
  readonly configure: string
  readonly write: string
  readonly read: string
}

/** A user of the message broker. */
export interface UserDefinition {
  readonly name: string
  /** Without a password, the user can log in only with a client certificate of the same name. */
  readonly password?: string
  /** The permissions by virtual host. The user cannot access other virtual hosts. */
  readonly permissions: Readonly<Record<string, Permissions>>
  /** Allows password logins only from localhost. */
  readonly isLocal?: boolean
}

export type Access = keyof Permissions

/** The only user if none is configured. */
export const GUEST: UserDefinition = {
  name: 'guest',
  password: 'guest',
  permissions: { '/': { configure: '.*', write: '.*', read: '.*' } },
  isLocal: true,
}

/** An authenticated user. */
export class User {
  readonly name: string
  readonly #permissions: ReadonlyMap<string, Readonly<Record<Access, RegExp>>>

  constructor({ name, permissions }: UserDefinition) {
    this.name = name
    this.#permissions = new Map(
      Object.entries(permissions).map(([host, { configure, write, read }]) => [
        host,
        { configure: compilePattern(configure), write: compilePattern(write), read: compilePattern(read) },
      ]),
    )
  }

  mayEnter(virtualHost: string): boolean {
    return this.#permissions.has(virtualHost)
  }

  may(access: Access, virtualHost: string, name: string): boolean {
    return this.#permissions.get(virtualHost)?.[access].test(name) ?? false
  }
}

/** The configured users, looked up by password or certificate. */
export class UserTable {
  readonly #users: ReadonlyMap<string, { readonly definition: UserDefinition; readonly user: User }>

  constructor(definitions: readonly UserDefinition[]) {
    this.#users = new Map(
      definitions.map((definition) => [definition.name, { definition, user: new User(definition) }]),
    )
  }

  /** Returns undefined if the name or password is wrong, or if a local user connects from another host. */
  byPassword(name: string, password: string, isLoopback: boolean): User | undefined {
    const found = this.#users.get(name)
    // Compare even for an unknown user, so that timing does not reveal which users exist.
    const isRight = isSame(password, found?.definition.password ?? `${password}.`)
    if (found === undefined || !isRight || (found.definition.isLocal && !isLoopback)) return undefined
    return found.user
  }

  byCertificate(name: string): User | undefined {
    return this.#users.get(name)?.user
  }
}

/** As in RabbitMQ, patterns are not anchored, and an empty pattern matches only the empty name. */
function compilePattern(pattern: string): RegExp {
  return new RegExp(pattern === '' ? '^$' : pattern, 'u')
}

/** Constant-time comparison. */
function isSame(given: string, wanted: string): boolean {
  let difference = given.length ^ wanted.length
  for (let i = 0; i < given.length; i++)
    difference |= given.charCodeAt(i) ^ wanted.charCodeAt(i % wanted.length)
  return difference === 0
}
