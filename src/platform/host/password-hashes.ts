import { createHmac, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { PASSWORD_HASH, Semaphore } from '../base/index.ts'
import { nodeTimers } from './world.ts'

/** log2 of scrypt's cost for new hashes. It takes 32 MiB of memory. */
const COST_LOG = 15
const SALT_BYTES = 16
const KEY_BYTES = 32
/** Limit on the logins of one address that wait for a hash. A further one is refused like a wrong password. */
export const WAITING_LOGINS_MAX = 256

/** Hashes a password with scrypt and a random salt, in the PHC string format. */
export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(SALT_BYTES)
  const parts = [salt, await derive(password, salt, COST_LOG)].map((bytes) =>
    bytes.toString('base64').replace(/=+$/, ''),
  )
  return `$scrypt$ln=${COST_LOG},r=8,p=1$${parts.join('$')}`
}

/**
 * Verifies passwords without blocking the event loop. It computes one hash at a time, so that logins cannot occupy Node's
 * thread pool, and client addresses take turns. After a hash has matched once, a keyed digest of its password answers all
 * further logins, right or wrong.
 */
export class PasswordVerifier {
  readonly #key = randomBytes(KEY_BYTES)
  /** The digest of the right password, by hash. */
  readonly #matched = new Map<string, Buffer>()
  /** The logins in flight, by client address. */
  readonly #queues = new Map<string, { count: number; last: Promise<unknown> }>()
  readonly #hashing = new Semaphore(nodeTimers, 1)

  /** `client` is `host:port`. Never rejects. */
  async verify(password: string, hash: string, client: string): Promise<boolean> {
    // scrypt ignores trailing NUL characters, so several passwords would match.
    if (password.includes('\0')) return false
    const known = this.#known(password, hash)
    if (known !== undefined) return known
    const address = client.replace(/:\d+$/, '')
    const queue = this.#queues.get(address) ?? { count: 0, last: Promise.resolve() }
    if (queue.count >= WAITING_LOGINS_MAX) return false
    const result = queue.last.then(() => this.#compute(password, hash))
    queue.count++
    queue.last = result
    this.#queues.set(address, queue)
    return await result.finally(() => --queue.count === 0 && this.#queues.delete(address))
  }

  async #compute(password: string, hash: string): Promise<boolean> {
    await this.#hashing.acquire(Number.POSITIVE_INFINITY)
    try {
      const known = this.#known(password, hash)
      if (known !== undefined) return known
      const [, costLog, salt, wanted] = PASSWORD_HASH.exec(hash)!
      const given = await derive(password, Buffer.from(salt!, 'base64'), Number(costLog))
      const isRight = timingSafeEqual(given, Buffer.from(wanted!, 'base64'))
      if (isRight) this.#matched.set(hash, this.#digest(password))
      return isRight
    } catch (error) {
      process.emitWarning(error as Error)
      return false
    } finally {
      this.#hashing.release()
    }
  }

  #known(password: string, hash: string): boolean | undefined {
    const right = this.#matched.get(hash)
    return right && timingSafeEqual(right, this.#digest(password))
  }

  #digest(password: string): Buffer {
    return createHmac('sha256', this.#key).update(password).digest()
  }
}

let shared: PasswordVerifier | undefined

/** Verifies a password with the verifier that all protocols of this thread share. */
export function verifyPasswordHash(password: string, hash: string, client: string): Promise<boolean> {
  shared ??= new PasswordVerifier()
  return shared.verify(password, hash, client)
}

function derive(password: string, salt: Buffer, costLog: number): Promise<Buffer> {
  const options = { N: 2 ** costLog, r: 8, p: 1, maxmem: 2 ** (costLog + 11) }
  return new Promise((resolve, reject) =>
    scrypt(password, salt, KEY_BYTES, options, (error, key) => (error ? reject(error) : resolve(key))),
  )
}
