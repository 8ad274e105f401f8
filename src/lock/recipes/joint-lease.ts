import { LinkedSignal } from '../../platform/base/index.ts'
import type { Lease } from '../lease.ts'
import type { JointLease } from '../locks.ts'

/** Combines several leases into one, which ends when any of them ends. */
export function jointLease<Each extends Lease>(leases: readonly Each[]): JointLease<Each> {
  const close = async (): Promise<void> => {
    await Promise.all(leases.map((lease) => lease.close()))
  }
  return {
    name: leases.map(({ name }) => name).join(', '),
    leases,
    signal: new LinkedSignal(leases.map(({ signal }) => signal)).signal,
    isHeld: () => leases.every((lease) => lease.isHeld()),
    remainingMs: () => Math.min(...leases.map((lease) => lease.remainingMs())),
    close,
    [Symbol.asyncDispose]: close,
  }
}
