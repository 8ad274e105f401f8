// HMAC challenge-response, by which client and server each prove that they have a shared secret without sending it.
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'

/** Size of each side's nonce, which prevents replay. */
const NONCE_BYTES = 32

/** A shorter nonce could repeat. */
export const NONCE_BYTES_MIN = 16

/** A recorded handshake allows an offline brute-force attack, which could find a shorter secret. */
export const SECRET_BYTES_MIN = 16

export type Secret = string | Uint8Array

/** The handshake values that both proofs cover. */
export interface Exchange {
  readonly serverNonce: Uint8Array
  readonly clientNonce: Uint8Array
  readonly name: string
}

export function makeNonce(): Uint8Array {
  return new Uint8Array(randomBytes(NONCE_BYTES))
}

export function secretBytes(secret: Secret): number {
  return typeof secret === 'string' ? Buffer.byteLength(secret) : secret.length
}

/**
 * Computes HMAC-SHA256 over the exchange. It proves that `side` has the secret, and is valid for this connection only.
 */
export function proofOf(side: 'client' | 'server', secret: Secret, exchange: Exchange): Uint8Array {
  const { serverNonce, clientNonce, name } = exchange
  const mac = createHmac('sha256', secret)
  mac.update(`fenbu rpc ${side} 1\0`)
  // Include the lengths, so that two different exchanges never produce the same input.
  mac.update(Uint8Array.of(serverNonce.length, clientNonce.length))
  mac.update(serverNonce)
  mac.update(clientNonce)
  mac.update(name)
  return new Uint8Array(mac.digest())
}

/** Compares in constant time. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b)
}

/** Compares strings of any length in constant time. */
export function sameText(a: string, b: string): boolean {
  const key = randomBytes(32)
  const digest = (text: string): Uint8Array => createHmac('sha256', key).update(text).digest()
  return timingSafeEqual(digest(a), digest(b))
}
