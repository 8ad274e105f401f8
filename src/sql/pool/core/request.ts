import type { TimeLimit } from '../../../platform/base/index.ts'
import type { ConnectionHolder, Permit } from './holder.ts'

let requests = 0

/** A request for one connection of a pool, from its arrival until its release. */
export class PoolRequest<Pool extends { remove(request: PoolRequest<Pool>): void }> implements Permit {
  readonly pool: Pool
  readonly label: string
  /** Numbers the requests of all pools in the order of their arrival. */
  readonly number: number = ++requests
  /** The other pools that its chain was already using when it arrived. */
  readonly earlierPools: readonly Pool[]
  holder: ConnectionHolder
  /** Its key among the nested requests. */
  under: ConnectionHolder | undefined
  granted: Promise<void> | undefined
  queuedAtMs = 0
  /** The time that its holder had left when it was queued. */
  timeLeft: TimeLimit | undefined
  isHandedOver = false
  #state: 'waiting' | 'granted' | 'ended' = 'waiting'
  #waiter: { resolve(): void; reject(reason: unknown): void } | undefined

  constructor(pool: Pool, holder: ConnectionHolder, label: string, earlierPools: readonly Pool[]) {
    this.pool = pool
    this.holder = holder
    this.label = label
    this.earlierPools = earlierPools
  }

  get isGranted(): boolean {
    return this.#state === 'granted'
  }

  /** Whether it belongs to running work of another process. */
  get isRemote(): boolean {
    return this.holder.hasRemoteCaller && !this.isHandedOver
  }

  wait(): void {
    this.granted = new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject }
    })
  }

  grant(): void {
    this.#state = 'granted'
    this.#waiter?.resolve()
  }

  release(): void {
    if (this.#state === 'granted') this.#end()
  }

  cancel(reason: unknown): void {
    if (this.#state !== 'waiting') return
    this.#end()
    this.#waiter?.reject(reason)
  }

  handOver(holder: ConnectionHolder): void {
    if (this.#state !== 'granted') return
    this.#leaveHolder()
    this.holder = holder
    this.isHandedOver = true
    holder.permits.push(this)
  }

  #end(): void {
    this.#state = 'ended'
    this.#leaveHolder()
    this.pool.remove(this)
  }

  #leaveHolder(): void {
    const { permits } = this.holder
    permits.splice(permits.indexOf(this), 1)
  }
}
