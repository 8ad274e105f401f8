import type { IpNetwork } from './ip-network.ts'

/** The permissions that one ACL entry grants to a network. */
export interface IpGrant {
  readonly permissions: number
  readonly network: IpNetwork
}

/** The address range [start, end). */
interface Span {
  readonly permissions: number
  readonly start: bigint
  readonly end: bigint
}

/**
 * The `ip` entries of an ACL as sorted, disjoint ranges for binary search. A small request can check thousands of lists
 * with a thousand networks each.
 */
export class IpGrants {
  /** If several ranges start at the same address, the last one applies. */
  readonly #starts: bigint[] = []
  readonly #permissions: number[] = []

  /** Relies on any two networks being disjoint or nested. */
  constructor(grants: readonly IpGrant[]) {
    const around: Span[] = []
    const leave = (): void => this.#begin(around.pop()!.end, around.at(-1)?.permissions ?? 0)
    for (const { start, end, permissions } of grants.map(spanOf).sort(outerFirst)) {
      while (around.length > 0 && around.at(-1)!.end <= start) leave()
      const all = permissions | (around.at(-1)?.permissions ?? 0)
      around.push({ start, end, permissions: all })
      this.#begin(start, all)
    }
    while (around.length > 0) leave()
  }

  /** The combined permissions of all networks that contain the address, which has 4 or 16 bytes. */
  of(address: Uint8Array): number {
    const number = numberOf(address)
    let [low, high] = [0, this.#starts.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#starts[middle]! <= number) low = middle + 1
      else high = middle
    }
    return low === 0 ? 0 : this.#permissions[low - 1]!
  }

  #begin(start: bigint, permissions: number): void {
    this.#starts.push(start)
    this.#permissions.push(permissions)
  }
}

function spanOf({ permissions, network: { address, bits } }: IpGrant): Span {
  const free = BigInt(address.length * 8 - bits)
  const prefix = numberOf(address) >> free
  return { permissions, start: prefix << free, end: (prefix + 1n) << free }
}

function outerFirst(a: Span, b: Span): number {
  return Number(a.start - b.start || b.end - a.end)
}

/** The leading 1 keeps IPv4 and IPv6 apart. */
function numberOf(address: Uint8Array): bigint {
  return address.reduce((number, byte) => (number << 8n) | BigInt(byte), 1n)
}
