import { hkdfSync } from 'node:crypto'
import { invalidOption } from '../platform/base/index.ts'
import { type IdFormat, SEAL_KEYS_MAX, Seal, type SealKey } from './core/index.ts'

const SECRET_BYTES_MIN = 16

/** Seals and opens the ids of one name. Each name derives its own keys from the secrets. */
export class Sealing<Id> {
  readonly #name: string
  readonly #format: IdFormat<Id>
  readonly #seal: Seal | undefined

  constructor(name: string, format: IdFormat<Id>, secrets: readonly string[] = []) {
    this.#name = name
    this.#format = format
    this.#seal =
      secrets?.length !== 0
        ? new Seal(secretsOption(name, secrets).map((secret) => keyOf(name, secret)))
        : undefined
  }

  seal(id: Id): string {
    return this.#keys('seal').seal(this.#format.read(id))
  }

  open(sealed: string): Id {
    return this.#format.write(this.#keys('open').open(sealed))
  }

  #keys(what: string): Seal {
    if (this.#seal) return this.#seal
    throw invalidOption(
      `ids ${this.#name}: ${what}`,
      'secrets',
      undefined,
      'a list with a secret, the newest last',
    )
  }
}

function secretsOption(name: string, secrets: readonly string[]): readonly string[] {
  const isLong = (secret: unknown): boolean =>
    typeof secret === 'string' && Buffer.byteLength(secret) >= SECRET_BYTES_MIN
  // The error message must not contain the secrets.
  if (!Array.isArray(secrets) || secrets.length > SEAL_KEYS_MAX || !secrets.every(isLong))
    throw invalidOption(
      `ids ${name}`,
      'secrets',
      Array.isArray(secrets) ? `a list of ${secrets.length}` : typeof secrets,
      `1 to ${SEAL_KEYS_MAX} texts of at least ${SECRET_BYTES_MIN} bytes, the newest last`,
    )
  return secrets
}

function keyOf(name: string, secret: string): SealKey {
  const bytes = new DataView(hkdfSync('sha256', secret, '', `fenbu id ${name}`, 16))
  return { words: [0, 4, 8, 12].map((offset) => bytes.getUint32(offset)) }
}
