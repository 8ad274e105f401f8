import type { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'
import type { Policy } from './topology/policies.ts'

/** A user's permissions in one virtual host, as in RabbitMQ: regular expressions for queue and exchange names. */
export interface Permissions {
  readonly configure: string
  readonly write: string
  readonly read: string
}

export const ALL_PERMISSIONS: Permissions = { configure: '.*', write: '.*', read: '.*' }

/** Regular expressions for the routing keys with which a user may publish (`write`) and bind (`read`). */
export type TopicPatterns = Pick<Permissions, 'write' | 'read'>

/** Restricts one user on one topic exchange, which need not exist. Without such an entry, every routing key is allowed. */
export interface TopicPermissions {
  readonly user: string
  readonly host: string
  readonly exchange: string
  /** The PCRE patterns with their variables, for lists and exports. */
  readonly given: TopicPatterns
  /** The JavaScript patterns that the broker matches. */
  readonly patterns: TopicPatterns
}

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

/** A change of users, permissions or virtual hosts. `put-policies` replaces all policies of its virtual host. */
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
  | ({ readonly type: 'put-topic-permissions' } & TopicPermissions)
  | ({ readonly type: 'delete-topic-permissions' } & Pick<TopicPermissions, 'user' | 'host' | 'exchange'>)
  | { readonly type: 'put-host'; readonly host: string }
  | { readonly type: 'put-default-queue-type'; readonly host: string; readonly queueType: QueueType }
  | { readonly type: 'put-policies'; readonly host: string; readonly policies: readonly Policy[] }
  | { readonly type: 'delete-host'; readonly host: string }

export type QueueType = 'classic' | 'quorum'

/** The users, permissions and virtual hosts in the broker's log. `UserTable` combines them with the configured ones. */
export class Accounts {
  readonly users: Map<string, StoredUser> = new Map([[INITIAL_USER.name, INITIAL_USER]])
  /** By user, then by virtual host. */
  readonly permissions: Map<string, Map<string, Permissions>> = new Map([
    [INITIAL_USER.name, new Map([['/', ALL_PERMISSIONS]])],
  ])
  /** By user, then by virtual host, then by exchange. */
  readonly #topics = new Map<string, Map<string, Map<string, TopicPermissions>>>()
  readonly #hosts = new Set<string>()
  /** The virtual hosts whose default queue type is quorum. */
  readonly #quorumHosts = new Set<string>()
  #isChanged = false

  apply(change: Exclude<AccountChange, { readonly type: 'put-policies' }>): void {
    this.#isChanged = true
    if (change.type === 'put-user') this.users.set(change.user.name, change.user)
    else if (change.type === 'delete-user') {
      this.users.delete(change.user)
      this.permissions.delete(change.user)
      this.#topics.delete(change.user)
    } else if (change.type === 'put-permissions') {
      const ofUser = this.permissions.get(change.user) ?? new Map<string, Permissions>()
      this.permissions.set(change.user, ofUser.set(change.host, change.permissions))
    } else if (change.type === 'delete-permissions') this.permissions.get(change.user)?.delete(change.host)
    else if (change.type === 'put-topic-permissions') this.#putTopicPermissions(change)
    else if (change.type === 'delete-topic-permissions')
      this.#topics.get(change.user)?.get(change.host)?.delete(change.exchange)
    else if (change.type === 'put-host') this.#hosts.add(change.host)
    else if (change.type === 'put-default-queue-type') {
      if (change.queueType === 'quorum') this.#quorumHosts.add(change.host)
      else this.#quorumHosts.delete(change.host)
    } else {
      this.#hosts.delete(change.host)
      this.#quorumHosts.delete(change.host)
      for (const ofUser of this.permissions.values()) ofUser.delete(change.host)
      for (const ofUser of this.#topics.values()) ofUser.delete(change.host)
    }
  }

  defaultQueueType(host: string): QueueType {
    return this.#quorumHosts.has(host) ? 'quorum' : 'classic'
  }

  topicPermissions(user: string, host: string, exchange: string): TopicPermissions | undefined {
    return this.#topics.get(user)?.get(host)?.get(exchange)
  }

  /** The order is the same on every member, whether it has applied the log or loaded a snapshot. */
  topicPermissionsOf(user: string): TopicPermissions[] {
    const ofUser = [...(this.#topics.get(user) ?? [])].sort(([a], [b]) => (a < b ? -1 : 1))
    return ofUser.flatMap(([, ofHost]) => [...ofHost.values()])
  }

  /** Returns the changes that delete a user's password and tags, and keep its topic permissions and, if asked, its permissions. */
  changesToDelete(user: string, { keepPermissions }: { readonly keepPermissions: boolean }): AccountChange[] {
    const kept = keepPermissions ? [...(this.permissions.get(user) ?? [])] : []
    return [
      { type: 'delete-user', user },
      ...this.topicPermissionsOf(user).map((entry) => ({ type: 'put-topic-permissions', ...entry }) as const),
      ...kept.map(([host, permissions]) => ({ type: 'put-permissions', user, host, permissions }) as const),
    ]
  }

  /** Returns the changes that turn the accounts of a new broker into these. */
  asChanges(): AccountChange[] {
    if (!this.#isChanged) return []
    const changes: AccountChange[] = [{ type: 'delete-user', user: INITIAL_USER.name }]
    for (const host of this.#hosts) changes.push({ type: 'put-host', host })
    for (const host of this.#quorumHosts)
      changes.push({ type: 'put-default-queue-type', host, queueType: 'quorum' })
    for (const user of this.users.values()) changes.push({ type: 'put-user', user })
    for (const [user, ofUser] of this.permissions)
      for (const [host, permissions] of ofUser)
        changes.push({ type: 'put-permissions', user, host, permissions })
    for (const user of [...this.#topics.keys()].sort())
      for (const entry of this.topicPermissionsOf(user))
        changes.push({ type: 'put-topic-permissions', ...entry })
    return changes
  }

  #putTopicPermissions({ user, host, exchange, given, patterns }: TopicPermissions): void {
    const ofUser = this.#topics.get(user) ?? new Map<string, Map<string, TopicPermissions>>()
    const ofHost = ofUser.get(host) ?? new Map<string, TopicPermissions>()
    ofHost.set(exchange, { user, host, exchange, given, patterns })
    this.#topics.set(user, ofUser.set(host, ofHost))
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
    case 'put-topic-permissions': {
      const [exchange = '', write = '', read = '', givenWrite = '', givenRead = ''] = rest
      const given = { write: givenWrite, read: givenRead }
      return { type, user: name, host: second, exchange, given, patterns: { write, read } }
    }
    case 'delete-topic-permissions':
      return { type, user: name, host: second, exchange: rest[0] ?? '' }
    case 'put-default-queue-type':
      return { type, host: name, queueType: second as QueueType }
    case 'put-policies':
      return { type, host: name, policies: JSON.parse(second) }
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
    case 'put-topic-permissions': {
      const { user, host, exchange, patterns, given } = change
      return [user, host, exchange, patterns.write, patterns.read, given.write, given.read]
    }
    case 'delete-topic-permissions':
      return [change.user, change.host, change.exchange]
    case 'put-default-queue-type':
      return [change.host, change.queueType]
    case 'put-policies':
      return [change.host, JSON.stringify(change.policies)]
    default:
      return [change.host]
  }
}
