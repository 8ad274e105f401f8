import { invalidOption } from '../../platform/base/index.ts'

/**
 * Orders the holders of a lock. The protected resource stores the highest token that it has accepted and rejects lower
 * ones, so a holder that was paused past its lease cannot write.
 */
export interface FencingToken {
  /** Identifies the engine's token sequence. Tokens of different domains cannot be compared. */
  readonly domain: string
  /** Increases with each holder. Fits into 63 bits. */
  readonly value: bigint
}

/**
 * True if `token` has the domain of `seen`, the newest token that the resource has accepted, and is not older than it.
 * An equal token is the same holder writing again.
 */
export function isTokenCurrent(seen: FencingToken | undefined, token: FencingToken): boolean {
  checkToken('isTokenCurrent', token)
  return seen === undefined || (seen.domain === token.domain && seen.value <= token.value)
}

/** Rejects a missing token, such as that of a plain `Lease`, which must never pass a fence. */
export function checkToken(where: string, token: Partial<FencingToken> | null | undefined): void {
  if (typeof token?.value !== 'bigint' || typeof token.domain !== 'string')
    throw invalidOption(where, 'token', token, 'the token of a lease that has one')
}

/** Encodes a token for a header: `3f2a…/4294967311`. */
export function fenceHeader(token: FencingToken): string {
  checkToken('fenceMetadata', token)
  const { domain, value } = token
  return `${domain}/${value}`
}

const HEADER = /^([^/]{1,100})\/(\d{1,19})$/

/** Decodes `fenceHeader`; undefined if the text is malformed. */
export function readFenceHeader(text: string): FencingToken | undefined {
  const match = HEADER.exec(text)
  return match ? { domain: match[1]!, value: BigInt(match[2]!) } : undefined
}
