import { type FenbuError, propertyOf } from '../../../platform/base/index.ts'
import { rpcError } from '../../core/index.ts'

/** A call whose handler has read `drainSignal`. */
export interface DrainListener {
  notifyOfDrain(reason: FenbuError): void
}

/** Notifies handlers of the drain. Each call has its own signal, so the server keeps no listener of a call that has ended. */
export class DrainSignals {
  /** Undefined until the drain begins. */
  reason: FenbuError | undefined
  readonly #listeners = new Set<DrainListener>()

  add(listener: DrainListener): void {
    if (this.reason === undefined) this.#listeners.add(listener)
    else listener.notifyOfDrain(this.reason)
  }

  delete(listener: DrainListener): void {
    this.#listeners.delete(listener)
  }

  begin(): void {
    // The handler has started, so a caller must not take this error for a refusal.
    this.reason ??= rpcError('RPC_DRAINING', 'this server is about to stop', { outcome: 'unknown' })
    for (const listener of this.#listeners) listener.notifyOfDrain(this.reason)
    this.#listeners.clear()
  }

  /** Returns the reason of the drain if a handler has thrown it, or the `AbortError` in which Node's functions wrap it. */
  reasonIn(error: unknown): FenbuError | undefined {
    const { reason } = this
    if (reason === undefined || error === reason) return reason
    return propertyOf(error, 'name') === 'AbortError' && propertyOf(error, 'cause') === reason
      ? reason
      : undefined
  }
}
