import { propertyOf } from '../../../platform/base/index.ts'
import type { RedisClient } from '../../../platform/engines/index.ts'
import {
  isNotPrimary,
  openRedis,
  type RedisEngine,
  refuseEviction,
} from '../../../platform/engines/redis/index.ts'
import type { TlsOptions } from '../../../platform/host/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { RedisLockSession } from './redis-session.ts'

const EVICTION = {
  key: 'fenbu:probe',
  effect: 'It can then drop a lock that is held, and grant it to a second holder.',
}

/** Lock driver for Redis or Valkey. */
export class RedisLocks implements LockDriver {
  readonly #to: string | RedisClient
  readonly #tls: TlsOptions | undefined
  #engine: Promise<RedisEngine> | undefined
  #opened: RedisEngine | undefined
  /** Once true, it stays so: a later change of the policy must not stop a running process at its next session. */
  #isPolicyAccepted: boolean

  constructor(to: string | RedisClient, tls: TlsOptions | undefined, allowsEviction: boolean) {
    this.#isPolicyAccepted = allowsEviction
    this.#to = to
    this.#tls = tls
  }

  get problem(): Error | undefined {
    return this.#opened?.problem
  }

  async open(ttlMs: number): Promise<LockSession> {
    this.#engine ??= openRedis(this.#to, this.#tls)
    const engine = await this.#engine
    this.#opened = engine
    await engine.ready()
    if (!this.#isPolicyAccepted) await refuseEviction(engine, EVICTION)
    this.#isPolicyAccepted = true
    return new RedisLockSession(engine, ttlMs)
  }

  awaitsPrimary(error: unknown): boolean {
    return isNotPrimary(propertyOf(error, 'cause'))
  }

  async close(): Promise<void> {
    // A failure to open has already been reported to the caller of the lock.
    const engine = await this.#engine?.catch(() => undefined)
    await engine?.close()
  }
}
