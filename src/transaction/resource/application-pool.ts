import { type ConnectionHolder, type Permit, PoolAdmission } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/engines/index.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import type { Method, Orm } from '../../platform/orm/internal.ts'
import { txError } from '../errors.ts'
import { driverPoolOf, type PoolSettings, settingsOf } from './pool-settings.ts'
import { type Occupy, PoolSizeProbe } from './pool-size-probe.ts'
import { shareOf } from './shared-pool.ts'

/** By the driver's pool, or by the client that hides it. Managers, inboxes and database names that share a pool share this. */
const pools = new WeakMap<object, ApplicationPool>()

/** A connection pool of the application, with the admission of fenbu's transactions to it. */
export class ApplicationPool {
  readonly admission: PoolAdmission
  readonly #waitMs: number | undefined
  readonly #probe: PoolSizeProbe | undefined

  private constructor({ size, waitMs }: PoolSettings, occupy: Occupy) {
    this.#waitMs = waitMs
    const onWait = size === undefined ? () => this.#probe!.measure() : undefined
    this.admission = new PoolAdmission(nodeUnrefTimers, { size: size ?? 1, refusal: deadlock, onWait })
    this.#probe = onWait && new PoolSizeProbe(this.admission, occupy, nodeUnrefTimers)
  }

  /** `checkout` is the method by which the client takes a connection. `occupy` is used if the pool's size cannot be read. */
  static of(client: object, checkout: Method | undefined, occupy: Occupy): ApplicationPool {
    const pool = checkout ? driverPoolOf(checkout[0]) : client
    const known = pools.get(identityOf(pool))
    if (known) return known

    const settings = settingsOf(pool)
    const share = shareOf(client)
    const created = new ApplicationPool(share ? { ...settings, size: share.size } : settings, occupy)
    // The other user of a shared pool needs no margin, because the share leaves room for it.
    if (share) created.admission.seesOtherWork = true
    pools.set(identityOf(pool), created)
    return created
  }

  /** The pool of a client with that adapter. Undefined for SQLite, which has none. */
  static ofOrm(client: object, orm: Orm): ApplicationPool | undefined {
    if (orm.dialect === 'sqlite') return undefined
    return ApplicationPool.of(client, orm.checkout, (work) => orm.transaction(work))
  }

  /** Asks for the permit to take a connection. `name` is the database's, for messages. */
  request(holder: ConnectionHolder, name: string): Permit {
    const permit = this.admission.request(holder, name)
    if (permit.granted && this.#waitMs) this.#limitWait(permit, this.#waitMs)
    return permit
  }

  /** Reports that the holder of a permit has got its connection from the driver. */
  connected(permit: Permit): void {
    this.#probe?.connected(permit)
  }

  /** The pool's own time limit of a checkout also applies here, unless the reserve alone keeps the request waiting. */
  #limitWait(permit: Permit, waitMs: number): void {
    const timer = nodeUnrefTimers.after(waitMs, () => {
      const { size, granted, waiting } = this.admission
      if (granted.size + waiting.size <= size) return
      const text = `the pool of ${permit.label} had no free connection within its connectionTimeoutMillis, ${waitMs} ms: retry later, or raise its size, which is ${size}`
      permit.cancel(txError('TX_POOL_EXHAUSTED', text))
    })
    const stop = (): void => timer.cancel()
    permit.granted!.then(stop, stop)
  }
}

function deadlock(name: string, size: number): Error {
  const text = `the pool of ${name} (size ${size}) is exhausted by transactions that each wait for a further connection, for a step, a nested transaction or another database: raise its size, or give the nested work a pool of its own`
  return txError('TX_POOL_EXHAUSTED', text)
}
