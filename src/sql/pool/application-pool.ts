import { isFenbuError, onAbort } from '../../platform/base/index.ts'
import { AttemptTimer } from '../../platform/base/internal.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import { nodeClock, nodeUnrefTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { Method } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import { type ConnectionHolder, type Permit, PoolAdmission } from './core/index.ts'
import { useDeclaredReserve, useDeclaredSize } from './declarations.ts'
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
  #hasWarned = false

  private constructor({ size, waitMs }: PoolSettings, occupy: Occupy, reserve?: number) {
    this.#waitMs = waitMs
    const onWait = size === undefined ? () => this.#probe!.measure() : undefined
    this.admission = new PoolAdmission(
      { timers: nodeUnrefTimers, clock: nodeClock },
      { size: size ?? 1, refusal: (name) => this.#deadlockError(name), onWait, reserve },
    )
    this.#probe = onWait && new PoolSizeProbe(this.admission, occupy, nodeUnrefTimers)
  }

  /** `checkout` is the method by which the client takes a connection. `occupy` is used if the pool's size cannot be read. */
  static of(client: object, checkout: Method | undefined, occupy: Occupy): ApplicationPool {
    const pool = checkout ? driverPoolOf(checkout[0]) : client
    const size = useDeclaredSize(client)
    const reserve = useDeclaredReserve(client, pool)

    const found = pools.get(identityOf(pool)) ?? ApplicationPool.#create(client, pool, size, occupy)
    if (reserve !== undefined) found.admission.declareReserve(reserve)
    return found
  }

  static #create(
    client: object,
    pool: object,
    declared: number | undefined,
    occupy: Occupy,
  ): ApplicationPool {
    const settings = settingsOf(pool)
    const share = shareOf(client)
    const size = share?.size ?? declared ?? settings.size
    // The other user of a shared pool needs no reserve, because it has connections of its own.
    const created = new ApplicationPool({ ...settings, size }, occupy, share ? 0 : undefined)
    pools.set(identityOf(pool), created)
    return created
  }

  /** The remedy for a transaction that has waited too long for admission. */
  get #waitRemedy(): string {
    return `raise its size, or shorten the transactions, or check that its reserve of ${this.admission.reserve} (declarePoolReserve) matches their nested work`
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

  /** Names this pool and the remedy, if the holder or work that it has started is waiting for admission. */
  waitOf(holder: ConnectionHolder, name: string): string | undefined {
    const { size, granted, waiting } = this.admission
    if (![...waiting].some((request) => request.holder.isWithin(holder))) return undefined
    return `it was waiting for the pool of ${name} (size ${size}), with ${granted.size} in use by transactions: ${this.#waitRemedy}`
  }

  /**
   * Reports a holder that has just requested its first connection to the time limit behind its caller's signal. Returns the
   * function to call when the holder has ended.
   */
  reportToCaller(
    signal: AbortSignal | undefined,
    holder: ConnectionHolder,
    poolWait: () => string | undefined,
  ): (() => void) | undefined {
    const [permit] = holder.permits
    if (!signal || !permit) return undefined

    const timer = AttemptTimer.of(signal)
    if (timer) return timer.track({ admitted: holder.held() === 0 ? permit.granted : undefined, poolWait })
    if (permit.isGranted) return undefined

    // The error of this caller, such as an RPC client, cannot name the pool.
    return onAbort(signal, (reason) => {
      // A consumer without a time limit aborts only because it closes or has lost its broker.
      const isConsumer = isFenbuError(reason) && reason.code.startsWith('MQ_')
      if (permit.isGranted || isConsumer || this.#hasWarned) return

      this.#hasWarned = true
      warn(
        `the pool of ${permit.label} (size ${this.admission.size}) had not admitted a transaction when its caller timed out or gave up: ${this.#waitRemedy}`,
        { type: 'FenbuPool' },
      )
    })
  }

  #deadlockError(name: string): Error {
    const { size, reserve } = this.admission
    const sizeRemedy = this.#probe ? ' (fenbu has measured it; declarePoolSize declares it)' : ''
    const text = `the pool of ${name} (size ${size}) is exhausted, and each of its transactions waits for a further connection, for a step or a nested transaction. Its reserve is ${reserve}: keep one connection free for each level of nesting with declarePoolReserve, and make its size${sizeRemedy} larger than that, or give the nested work a pool of its own`
    return txError('TX_POOL_EXHAUSTED', text)
  }

  /** The pool's own time limit of a checkout also applies here, unless the reserve alone keeps the request waiting. */
  #limitWait(permit: Permit, waitMs: number): void {
    const timer = nodeUnrefTimers.after(waitMs, () => {
      const { size, isOverloaded } = this.admission
      if (!isOverloaded) return
      const text = `the pool of ${permit.label} had no free connection within its connectionTimeoutMillis, ${waitMs} ms: retry later, or raise its size, which is ${size}, or set its reserve with declarePoolReserve`
      permit.cancel(txError('TX_POOL_EXHAUSTED', text))
    })
    const stop = (): void => timer.cancel()
    permit.granted!.then(stop, stop)
  }
}
