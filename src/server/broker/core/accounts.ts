import type { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'

/** A user's permissions in one virtual host, as in RabbitMQ: regular expressions for queue and exchange names. */
export interface Permissions {
  readonly configure: string
  readonly write: string
  readonly read: string
}

export const ALL_PERMISSIONS: Permissions = { configure: '.*', write: '.*', read: '.*' }

/** A salted password hash in RabbitMQ's format. An empty hash matches no password. */
export interface PasswordHash {
  readonly algorithm: string
  readonly hash: string
}

export interface StoredUser extends PasswordHash {
  readonly name: string
  readonly tags: readonly string[]
}

/** The user of a new broker. The algorithm `initial` stands for the password `guest`. */
export const INITIAL_USER: StoredUser = {
  name: 'guest',
  tags: ['administrator'],
  algorithm: 'initial',
  hash: '',
}

/** A change of users, permissions or virtual hosts. */
export type AccountChange =
  | { readonly type: 'put-user'; readonly user: StoredUser }
  | { readonly type: 'delete-user'; readonly user: string }
  | {
      readonly type: 'put-permissions'
      readonly user: string
      readonly host: string
      readonly permissions: Permissions
    }
  | { readonly type: 'delete-permissions'; readonly user: string; readonly host: string }
  | { readonly type: 'put-host'; readonly host: string }
  | { readonly type: 'delete-host'; readonly host: string }

/** The users, permissions and virtual hosts in the broker's log. `UserTable` combines them with the configured ones. */
export class Accounts {
  readonly users: Map<string, StoredUser> = new Map([[INITIAL_USER.name, INITIAL_USER]])
  /** By user, then by virtual host. */
  readonly permissions: Map<string, Map<string, Permissions>> = new Map([
    [INITIAL_USER.name, new Map([['/', ALL_PERMISSIONS]])],
  ])
  readonly #hosts = new Set<string>()
  #isChanged = false

  apply(change: AccountChange): void {
    this.#isChanged = true
    if (change.type === 'put-user') this.users.set(change.user.name, change.user)
    else if (change.type === 'delete-user') {
      this.users.delete(change.user)
      this.permissions.delete(change.user)
    } else if (change.type === 'put-permissions') {
      const ofUser = this.permissions.get(change.user) ?? new Map<string, Permissions>()
      this.permissions.set(change.user, ofUser.set(change.host, change.permissions))
    } else if (change.type === 'delete-permissions') this.permissions.get(change.user)?.delete(change.host)
    else if (change.type === 'put-host') this.#hosts.add(change.host)
    else {
      this.#hosts.delete(change.host)
      for (const ofUser of this.permissions.values()) ofUser.delete(change.host)
    }
  }

  /** Returns the changes that turn the accounts of a new broker into these. */
  asChanges(): AccountChange[] {
    if (!this.#isChanged) return []
    const changes: AccountChange[] = [{ type: 'delete-user', user: INITIAL_USER.name }]
    for (const host of this.#hosts) changes.push({ type: 'put-host', host })
    for (const user of this.users.values()) changes.push({ type: 'put-user', user })
    for (const [user, ofUser] of this.permissions)
      for (const [host, permissions] of ofUser)
        changes.push({ type: 'put-permissions', user, host, permissions })
    return changes
  }
}

/** Writes `count, (length, UTF-8)…`: the type of the change, then its fields. */
export function writeAccountChange(writer: ByteWriter, change: AccountChange): void {
  const texts = [change.type, ...fieldsOf(change)]
  writer.varint(texts.length)
  for (const text of texts) {
    const bytes = new TextEncoder().encode(text)
    writer.varint(bytes.length)
    writer.bytes(bytes)
  }
}

export function readAccountChange(reader: ByteReader): AccountChange {
  const texts: string[] = []
  for (let left = reader.varint(); left > 0; left--) texts.push(reader.utf8(reader.varint()))
  const [type, name = '', second = '', ...rest] = texts
  switch (type) {
    case 'put-user':
      return { type, user: { name, algorithm: second, hash: rest[0] ?? '', tags: rest.slice(1) } }
    case 'delete-user':
      return { type, user: name }
    case 'put-permissions': {
      const [configure = '', write = '', read = ''] = rest
      return { type, user: name, host: second, permissions: { configure, write, read } }
    }
    case 'delete-permissions':
      return { type, user: name, host: second }
    case 'put-host':
    case 'delete-host':
      return { type, host: name }
    default:
      throw mqError('MQ_DATA_DAMAGED', `the broker's data has an account change of the unknown type ${type}`)
  }
}

function fieldsOf(change: AccountChange): string[] {
  switch (change.type) {
    case 'put-user':
      return [change.user.name, change.user.algorithm, change.user.hash, ...change.user.tags]
    case 'delete-user':
      return [change.user]
    case 'put-permissions': {
      const { configure, write, read } = change.permissions
      return [change.user, change.host, configure, write, read]
    }
    case 'delete-permissions':
      return [change.user, change.host]
    default:
      return [change.host]
  }
}
