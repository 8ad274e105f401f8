// RabbitMQ's password hashes: base64 of a four-byte salt and the digest of salt and password.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { PasswordHash } from './core/index.ts'

const SALT_BYTES = 4
const ALGORITHMS = ['sha256', 'sha512', 'md5']

export function hashPassword(password: string): PasswordHash {
  return { algorithm: 'sha256', hash: salted('sha256', randomBytes(SALT_BYTES), password).toString('base64') }
}

export function verifyPassword(password: string, { algorithm, hash }: PasswordHash): boolean {
  const stored = Buffer.from(hash, 'base64')
  const isKnown = ALGORITHMS.includes(algorithm)
  const given = salted(isKnown ? algorithm : 'sha256', stored.subarray(0, SALT_BYTES), password)
  return isKnown && given.length === stored.length && timingSafeEqual(given, stored)
}

function salted(algorithm: string, salt: Uint8Array, password: string): Buffer {
  return Buffer.concat([salt, createHash(algorithm).update(salt).update(password).digest()])
}
