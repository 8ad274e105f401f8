import { HASHED_CHARS_MAX, hashText, seededHash } from '../hash.ts'
import { type Acl, ANYONE, type Id, PERMISSION } from '../wire/acl.ts'
import { type IpGrant, IpGrants } from './ip-grants.ts'
import { parseIp, parseIpNetwork } from './ip-network.ts'

/** Who a caller is beside anyone: `ip` by its address, `digest` by what it proved, `super` for all rights. */
export type Identities = readonly Id[]

export const SUPER: Id = { scheme: 'super', id: '' }

/** What an entry takes beside its text, which is kept twice: in the entry and in the key. */
const ENTRY_OVERHEAD_BYTES = 100
/** A longer list is no valid one: nobody is served while it is parsed and sorted. */
const ENTRIES_MAX = 1_000
/** As many as a request can name one by one: `auth` makes up to 32 entries, 256 bytes each, of 16 bytes. */
const ENTRIES_PER_TRANSACTION_MAX = 50_000
/**
 * `auth` makes hundreds of bytes of each in a request, which no bound on requests can foresee: with it a list has at most
 * so many characters of names, and is no new one once all lists take so much memory.
 */
const PROVED_CHARS_MAX = 64 * 1024
const PROVED_TABLE_BYTES_MAX = 128 * 2 ** 20

/** One list of ACL entries, shared by every node that has it. */
export class AclList {
  readonly entries: readonly Acl[]
  readonly key: string
  /** What `world:anyone` may do: enough for nearly every caller. */
  readonly anyone: number
  readonly hash: number
  /** About the memory it takes. */
  readonly bytes: number
  /** Nodes that have it. */
  references = 0
  readonly #addresses: IpGrants | undefined
  /** Permissions by digest: a small request can name thousands of lists, for a caller who is dozens of users. */
  readonly #users = new Map<string, number>()
  /** Who was checked last, and what he may do: one request can ask it tens of thousands of times. */
  #caller: Identities | undefined
  #allowed = 0

  /** Its place in the table, as long as a node has it. */
  number = 0

  constructor(entries: readonly Acl[], key: string) {
    this.entries = entries
    this.key = key
    this.anyone = entries.reduce((sum, entry) => (isAnyone(entry) ? sum | entry.permissions : sum), 0)
    const grants: IpGrant[] = []
    for (const { permissions, id } of entries) {
      const network = id.scheme === 'ip' ? parseIpNetwork(id.id) : undefined
      if (network) grants.push({ permissions, network })
      else if (id.scheme === 'digest') this.#users.set(id.id, permissions | (this.#users.get(id.id) ?? 0))
    }
    this.#addresses = grants.length > 0 ? new IpGrants(grants) : undefined
    this.hash = hashText(key)
    this.bytes = key.length * 4 + entries.length * ENTRY_OVERHEAD_BYTES
  }

  /** Whether a caller has any of these permissions. */
  permits(permission: number, identities: Identities): boolean {
    if ((this.anyone & permission) !== 0) return true
    if (identities !== this.#caller) {
      this.#caller = identities
      this.#allowed = identities.reduce((sum, identity) => sum | this.#allowedTo(identity), 0)
    }
    return (this.#allowed & permission) !== 0
  }

  #allowedTo(identity: Id): number {
    if (identity.scheme === SUPER.scheme) return PERMISSION.ALL
    if (identity.scheme === 'digest') return this.#users.get(identity.id) ?? 0
    const address = identity.scheme === 'ip' ? parseIp(identity.id) : undefined
    return (address && this.#addresses?.of(address)) ?? 0
  }
}

/** Interned ACL lists: a million nodes share a handful. */
export class AclTable {
  readonly #lists = new Map<string, AclList>()
  /** Nodes name theirs by a number. A list that no node has stays until another takes its place: who deleted the node may ask. */
  readonly #byNumber: AclList[] = []
  readonly #freeNumbers: number[] = []
  /** Of the lists with the one entry world:anyone, by its permissions. */
  readonly #anyone = new Map<number, AclList>()
  #bytes = 0
  /** Entries that the present transaction may still resolve; an operation by itself is bound by its list. */
  #entriesLeft = Number.POSITIVE_INFINITY
  readonly #seed: number

  constructor(seed = 0) {
    this.#seed = seed
  }

  /**
   * The list as a node may have it, duplicates dropped; undefined if it is not a valid one (-114). The scheme `auth`
   * stands for what the caller has proved to be.
   */
  resolve(entries: readonly Acl[], caller: Identities): AclList | undefined {
    const [first] = entries
    if (entries.length === 1 && first !== undefined && isPlain(first)) return this.#forAnyone(first)
    const resolved: Acl[] = []
    for (const entry of entries) {
      const meant = entry.id.scheme === 'auth' ? proved(entry, caller) : [entry]
      if (meant.length === 0 || !meant.every(isAcceptable)) return undefined
      resolved.push(...meant)
      this.#entriesLeft -= meant.length
      if (resolved.length > ENTRIES_MAX || this.#entriesLeft < 0) return undefined
    }
    if (resolved.length === 0) return undefined
    return entries.some(({ id }) => id.scheme === 'auth')
      ? this.#internProved(resolved)
      : this.intern(resolved)
  }

  #internProved(entries: readonly Acl[]): AclList | undefined {
    if (entries.reduce((chars, { id }) => chars + id.id.length, 0) > PROVED_CHARS_MAX) return undefined
    const list = this.intern(entries)
    return list.references > 0 || this.#bytes + list.bytes <= PROVED_TABLE_BYTES_MAX ? list : undefined
  }

  /** An operation made of several begins, or is over. */
  transaction(isUnderWay: boolean): void {
    this.#entriesLeft = isUnderWay ? ENTRIES_PER_TRANSACTION_MAX : Number.POSITIVE_INFINITY
  }

  /** The one object for these entries; it stays in the table once a node has it. */
  intern(entries: readonly Acl[]): AclList {
    const unique = new Map(entries.map((entry) => [aclKey(entry), entry]))
    const key = [...unique.keys()].join('\n')
    return this.#lists.get(this.#indexKey(key)) ?? new AclList([...unique.values()], key)
  }

  /** Keys that are compared one by one differ at their beginning. */
  #indexKey(key: string): string {
    return key.length > HASHED_CHARS_MAX ? `${seededHash(key, this.#seed)}${key}` : key
  }

  /** What nearly every node has, found without making a key. */
  #forAnyone(entry: Acl): AclList {
    let list = this.#anyone.get(entry.permissions)
    if (list === undefined || list.references === 0) {
      list = this.intern([entry])
      this.#anyone.set(entry.permissions, list)
    }
    return list
  }

  retain(list: AclList): void {
    if (list.references === 0) {
      this.#lists.set(this.#indexKey(list.key), list)
      list.number = this.#freeNumbers.pop() ?? this.#byNumber.length
      this.#byNumber[list.number] = list
      this.#bytes += list.bytes
    }
    list.references += 1
  }

  release(list: AclList): void {
    list.references -= 1
    if (list.references > 0) return
    this.#lists.delete(this.#indexKey(list.key))
    this.#freeNumbers.push(list.number)
    this.#bytes -= list.bytes
  }

  /** That of a node. */
  at(number: number): AclList {
    return this.#byNumber[number]!
  }

  /** About the memory of all lists. */
  get bytes(): number {
    return this.#bytes
  }

  get size(): number {
    return this.#lists.size
  }
}

function aclKey(entry: Acl): string {
  return JSON.stringify([entry.permissions, entry.id.scheme, entry.id.id])
}

function proved({ permissions }: Acl, caller: Identities): readonly Acl[] {
  return caller.filter(({ scheme }) => scheme === 'digest').map((id) => ({ permissions, id }))
}

function isAnyone(entry: Acl): boolean {
  return entry.id.scheme === ANYONE.scheme && entry.id.id === ANYONE.id
}

/** For anyone, and of the permissions that there are: so of 32 kinds. */
function isPlain(entry: Acl): boolean {
  return isAnyone(entry) && (entry.permissions & ~PERMISSION.ALL) === 0
}

/** A digest is `user:hash`. Other schemes than these need a provider that is not there. */
function isAcceptable({ id }: Acl): boolean {
  if (id.scheme === 'digest') return hasTwoParts(id.id)
  if (id.scheme === 'ip') return parseIpNetwork(id.id) !== undefined
  return id.scheme === ANYONE.scheme && id.id === ANYONE.id
}

/** Two parts at the colons, where empty parts at the end do not count. */
function hasTwoParts(text: string): boolean {
  const parts = text.split(':')
  while (parts.length > 0 && parts.at(-1) === '') parts.pop()
  return parts.length === 2
}

/** What someone without ADMIN is shown: the hash of a digest is masked. */
export function maskedEntries(entries: readonly Acl[]): readonly Acl[] {
  return entries.map((entry) =>
    entry.id.scheme === 'digest'
      ? { ...entry, id: { scheme: 'digest', id: `${userOf(entry.id)}:x` } }
      : entry,
  )
}

/** The name that people know an identity by. */
export function userOf({ scheme, id }: Id): string {
  return scheme === 'digest' ? id.split(':', 1)[0]! : id
}
