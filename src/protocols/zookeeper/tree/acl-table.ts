import { HASHED_CHARS_MAX, hashText, seededHash } from '../hash.ts'
import { type Acl, ANYONE, type Id, PERMISSION } from '../wire/acl.ts'
import { type IpGrant, IpGrants } from './ip-grants.ts'
import { parseIp, parseIpNetwork } from './ip-network.ts'

/**
 * A caller's identities in addition to `world:anyone`: `ip` for its address, `digest` for its credentials, `super` for
 * all rights.
 */
export type Identities = readonly Id[]

export const SUPER: Id = { scheme: 'super', id: '' }

/** Memory of an entry in addition to its text, which is stored twice: in the entry and in the key. */
const ENTRY_OVERHEAD_BYTES = 100
/** Longest valid list. Parsing and sorting it blocks the server. */
const ENTRIES_MAX = 1_000
/**
 * About as many entries as a request can list explicitly. A 16-byte `auth` entry expands to up to 32 entries of 256
 * bytes.
 */
const ENTRIES_PER_TRANSACTION_MAX = 50_000
/**
 * Limits on lists with `auth` entries, whose expansion the request size does not bound: the characters of names in one
 * list, and the memory of all lists above which no new one is accepted.
 */
const PROVED_CHARS_MAX = 64 * 1024
const PROVED_TABLE_BYTES_MAX = 128 * 2 ** 20

/** One list of ACL entries, shared by every node that has it. */
export class AclList {
  readonly entries: readonly Acl[]
  readonly key: string
  /** Permissions of `world:anyone`, which settle nearly every check. */
  readonly anyone: number
  readonly hash: number
  /** Approximate memory used. */
  readonly bytes: number
  /** Number of nodes with this list. */
  references = 0
  readonly #addresses: IpGrants | undefined
  /** Permissions by digest. A small request can check thousands of lists for a caller with dozens of identities. */
  readonly #users = new Map<string, number>()
  /** The last caller and its permissions, cached because one request can check the list tens of thousands of times. */
  #caller: Identities | undefined
  #allowed = 0

  /** Index in the table, valid while a node has this list. */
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

  /** True if the caller has any of these permissions. */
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
  /**
   * The lists by index. An unreferenced list stays until its slot is reused, because the deleting operation may still
   * read it.
   */
  readonly #byNumber: AclList[] = []
  readonly #freeNumbers: number[] = []
  /** The lists with the single entry `world:anyone`, by permissions. */
  readonly #anyone = new Map<number, AclList>()
  #bytes = 0
  /** Entries that the current multi may still resolve. A single operation is bounded by `ENTRIES_MAX`. */
  #entriesLeft = Number.POSITIVE_INFINITY
  readonly #seed: number

  constructor(seed = 0) {
    this.#seed = seed
  }

  /**
   * Validates a list and drops its duplicates. Returns undefined if it is invalid (-114). The scheme `auth` expands to
   * the caller's authenticated identities.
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

  /** Marks the start or the end of a multi. */
  transaction(isActive: boolean): void {
    this.#entriesLeft = isActive ? ENTRIES_PER_TRANSACTION_MAX : Number.POSITIVE_INFINITY
  }

  /** Returns the shared list for these entries. It enters the table when a node retains it. */
  intern(entries: readonly Acl[]): AclList {
    const unique = new Map(entries.map((entry) => [aclKey(entry), entry]))
    const key = [...unique.keys()].join('\n')
    return this.#lists.get(this.#indexKey(key)) ?? new AclList([...unique.values()], key)
  }

  /** V8 compares very long keys one by one, so a hash prefix makes them differ early. */
  #indexKey(key: string): string {
    return key.length > HASHED_CHARS_MAX ? `${seededHash(key, this.#seed)}${key}` : key
  }

  /** Fast path for the most common lists, which builds no key. */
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

  /** The list with this index. */
  at(number: number): AclList {
    return this.#byNumber[number]!
  }

  /** Approximate memory of all lists. */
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

/** True for `world:anyone` with only defined permission bits, of which there are 32 combinations. */
function isPlain(entry: Acl): boolean {
  return isAnyone(entry) && (entry.permissions & ~PERMISSION.ALL) === 0
}

/** A digest is `user:hash`. Other schemes need an authentication provider, which this server does not have. */
function isAcceptable({ id }: Acl): boolean {
  if (id.scheme === 'digest') return hasTwoParts(id.id)
  if (id.scheme === 'ip') return parseIpNetwork(id.id) !== undefined
  return id.scheme === ANYONE.scheme && id.id === ANYONE.id
}

/** True if splitting at colons gives two parts, ignoring empty parts at the end. */
function hasTwoParts(text: string): boolean {
  const parts = text.split(':')
  while (parts.length > 0 && parts.at(-1) === '') parts.pop()
  return parts.length === 2
}

/** The entries as shown to a caller without ADMIN, with the digest hashes masked. */
export function maskedEntries(entries: readonly Acl[]): readonly Acl[] {
  return entries.map((entry) =>
    entry.id.scheme === 'digest'
      ? { ...entry, id: { scheme: 'digest', id: `${userOf(entry.id)}:x` } }
      : entry,
  )
}

/** The user name of an identity. */
export function userOf({ scheme, id }: Id): string {
  return scheme === 'digest' ? id.split(':', 1)[0]! : id
}
