import { invalidOption } from '../../base/index.ts'

/**
 * Says which of two holders of a lock came later. Whatever the lock protects keeps the highest token that it has seen
 * and refuses lower ones: so a holder that was frozen past its lease, and does not know it, changes nothing.
 */
export interface FencingToken {
  /** The engine's own name for the space in which its tokens rise. Tokens of two domains cannot be compared. */
  readonly domain: string
  /** Higher with each holder. Fits into 63 bits. */
  readonly value: bigint
}

/** Whether who saw `seen` may accept `token`. Equal: the same holder writes once more. */
export function isTokenCurrent(seen: FencingToken | undefined, token: FencingToken): boolean {
  checkToken('isTokenCurrent', token)
  return seen === undefined || (seen.domain === token.domain && seen.value <= token.value)
}

/** Who has no token must not pass for one who came later: a plain `Lease` has none. */
export function checkToken(where: string, token: Partial<FencingToken> | null | undefined): void {
  if (typeof token?.value !== 'bigint' || typeof token.domain !== 'string')
    throw invalidOption(where, 'token', token, 'the token of a lease that has one')
}

/** A token as text, for headers: `3f2a…/4294967311`. */
export function fenceHeader(token: FencingToken): string {
  checkToken('fenceMetadata', token)
  const { domain, value } = token
  return `${domain}/${value}`
}

const HEADER = /^([^/]{1,100})\/(\d{1,19})$/

/** Undefined for what is no token. */
export function readFenceHeader(text: string): FencingToken | undefined {
  const match = HEADER.exec(text)
  return match ? { domain: match[1]!, value: BigInt(match[2]!) } : undefined
}
