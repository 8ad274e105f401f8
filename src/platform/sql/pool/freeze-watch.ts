import type { Timer } from '../../base/index.ts'
import type { Permit, PoolAdmission } from '../../base/internal.ts'
import { nodeUnrefTimers } from '../../engines/index.ts'

/** Time without a returned connection after which a pool counts as frozen, in ms. */
export const FROZEN_MS = 20_000

/** Detects that a full pool gets no connection back while its transactions may be waiting for another. It changes no admission. */
export class FreezeWatch {
  readonly #admission: PoolAdmission
  readonly #onFrozen: (label: string) => void
  /** The permits that were held when the wait began. */
  #permits: readonly Permit[] = []
  #isStillWaiting = (): boolean => false
  #timer: Timer | undefined
  #isOverdue = false

  constructor(admission: PoolAdmission, onFrozen: (label: string) => void) {
    this.#admission = admission
    this.#onFrozen = onFrozen
  }

  /** The name of the pool's database or client, while the pool is frozen. */
  get frozenLabel(): string | undefined {
    return this.#isOverdue && this.#isUnchanged ? this.#permits[0]?.label : undefined
  }

  /** Called when a transaction that holds a connection asks for another. */
  noteNestedRequest(): void {
    const { granted, size } = this.#admission
    if (granted.size >= size) this.#watch([...granted], () => true)
  }

  /** Called after each checkout of the application, because the application may itself hold a part of the pool, as for LISTEN. */
  noteQueue(firstWaiter: () => unknown): void {
    const waiter = this.#admission.granted.size > 0 ? firstWaiter() : undefined
    if (waiter === undefined) return

    // A transaction that is still connecting may be waiting for a silent server instead.
    const connected = [...this.#admission.granted].filter(({ isConnecting }) => !isConnecting)
    this.#watch(connected, () => firstWaiter() === waiter)
  }

  #watch(permits: readonly Permit[], isStillWaiting: () => boolean): void {
    if (this.#isUnchanged) return

    this.#permits = permits
    this.#isStillWaiting = isStillWaiting
    this.#isOverdue = false
    this.#timer?.cancel()
    this.#timer = nodeUnrefTimers.after(FROZEN_MS, () => {
      this.#isOverdue = true
      const label = this.frozenLabel
      if (label === undefined) this.#permits = []
      else this.#onFrozen(label)
    })
  }

  get #isUnchanged(): boolean {
    return (
      this.#permits.length > 0 && this.#permits.every(({ isGranted }) => isGranted) && this.#isStillWaiting()
    )
  }
}
