import { hashText, mix } from './hash.ts'
import type { Identities } from './tree/acl-table.ts'

/** The read-only view of a session. The object is stable while the session lives in one machine. */
export interface Session {
  /** Signed 64 bits, chosen at random by the host that opened it. */
  readonly id: bigint
  readonly idHigh: number
  readonly idLow: number
  /** 16 bytes, which a client must present to resume the session. */
  readonly password: Uint8Array
  readonly timeoutMs: number
  /** Incremented by each resume. Only the connection of the current generation may write. */
  readonly generation: number
  /** The number that the next write of this generation must carry; the first is 1. */
  readonly nextNumber: number
  /** Index of the session's last entry. An expiry that was decided before it has no effect. */
  readonly lastIndex: number
  /** Replicated time of that entry. The lease runs from then, unless the leader has seen later activity. */
  readonly lastLeaseMs: number
  readonly ephemerals: ReadonlySet<string>
  /** The identities that apply to the writes of the current generation. */
  readonly identities: Identities
  /** Compares in constant time. */
  hasPassword(password: Uint8Array): boolean
}

/** A session as the machine keeps it. */
export class SessionState implements Session {
  readonly id: bigint
  readonly idHigh: number
  readonly idLow: number
  readonly password: Uint8Array
  readonly ephemerals: Set<string> = new Set()
  timeoutMs: number
  generation = 1
  nextNumber = 1
  lastIndex: number
  lastLeaseMs: number
  /** Empty until the connection's identify command is applied. */
  identities: Identities = NO_IDENTITIES
  identitiesHash = 0
  /** Hash of the immutable fields. */
  readonly identityHash: number
  /** The session's current contribution to the digest. */
  hash = 0
  /** Snapshot generation; see `Freeze`. */
  frozen = 0
  /** Next session with the same key in the table. */
  chained: SessionState | undefined

  constructor(
    idHigh: number,
    idLow: number,
    password: Uint8Array,
    timeoutMs: number,
    lastIndex: number,
    lastLeaseMs: number,
  ) {
    this.id = sessionId(idHigh, idLow)
    this.idHigh = idHigh
    this.idLow = idLow
    this.password = password
    this.timeoutMs = timeoutMs
    this.lastIndex = lastIndex
    this.lastLeaseMs = lastLeaseMs
    this.identityHash = password.reduce(mix, mix(idHigh, idLow))
  }

  hasPassword(password: Uint8Array): boolean {
    let difference = password.length ^ this.password.length
    for (let i = 0; i < this.password.length; i++) difference |= this.password[i]! ^ (password[i] ?? 0)
    return difference === 0
  }
}

export const NO_IDENTITIES: Identities = []

export function hashOfIdentities(identities: Identities): number {
  return identities.reduce((hash, { scheme, id }) => mix(mix(hash, hashText(scheme)), hashText(id)), 0)
}

/** The signed 64-bit id of two unsigned halves. */
export function sessionId(high: number, low: number): bigint {
  return BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low))
}

/** A local session for a read-only client of a partitioned server. It is not logged, and no other server knows it. */
export function readOnlySession(id: bigint, password: Uint8Array, timeoutMs: number): Session {
  return {
    id,
    idHigh: Number(id >> 32n),
    idLow: Number(id & 0xffff_ffffn),
    password,
    timeoutMs,
    generation: 0,
    nextNumber: 0,
    lastIndex: 0,
    lastLeaseMs: 0,
    ephemerals: new Set(),
    identities: [],
    hasPassword: () => false,
  }
}
