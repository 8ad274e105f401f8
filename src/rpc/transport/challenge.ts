import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'

/** Bytes that each side of a handshake contributes: nobody sees the same handshake twice. */
const NONCE_BYTES = 32

/** A nonce that is shorter could be one that was seen before. */
export const NONCE_BYTES_MIN = 16

/** Whoever records a handshake may try secrets against it: one of fewer bytes could be found. */
export const SECRET_BYTES_MIN = 16

export type Secret = string | Uint8Array

/** What both sides of one handshake have seen. */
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

/** HMAC-SHA256 over the exchange: proves that its side holds the secret, for this connection alone. */
export function proofOf(side: 'client' | 'server', secret: Secret, exchange: Exchange): Uint8Array {
  const { serverNonce, clientNonce, name } = exchange
  const mac = createHmac('sha256', secret)
  mac.update(`fenbu rpc ${side} 1\0`)
  // With their lengths, so that no two exchanges are the same text.
  mac.update(Uint8Array.of(serverNonce.length, clientNonce.length))
  mac.update(serverNonce)
  mac.update(clientNonce)
  mac.update(name)
  return new Uint8Array(mac.digest())
}

/** In a time that says nothing of where the two differ. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b)
}

/** The same for texts of any length. */
export function sameText(a: string, b: string): boolean {
  const key = randomBytes(32)
  const digest = (text: string): Uint8Array => createHmac('sha256', key).update(text).digest()
  return timingSafeEqual(digest(a), digest(b))
}
