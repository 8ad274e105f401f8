import { isFenbuError, sleep, wholeNumberOption } from '../../base/index.ts'
import { lockError, type RecordStore, Reservation, reservedUntilMs } from '../core/index.ts'
import type { FencedLease } from '../lease.ts'
import type { WaitLimit } from '../recipes/wait-limit.ts'
import type { LockWorld } from '../world.ts'
import type { WorkerNumber } from './worker-number.ts'

/** How often all numbers are tried again while none is free. */
const RESCAN_DELAY_MS = 200
/** Nobody else can use the number before a reservation is over. */
const RESERVE_MS_MAX = 3_600_000

/** What taking a number needs of the locks. */
export interface NumberedLocks {
  readonly records: RecordStore
  /** The lock of that name if it is free; fails with `LOCK_TIMEOUT` if not. */
  tryLock(name: string): Promise<FencedLease>
}

/** Tries the numbers from a random one on, so that those who come together seldom meet. */
export async function takeWorkerNumber(
  locks: NumberedLocks,
  space: string,
  count: number,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<WorkerNumber> {
  const first = world.randomInt(count)
  for (;;) {
    for (let step = 0; step < count; step++) {
      waitLimit.cancellation.throwIfCancelled()
      const taken = await within(waitLimit, tryNumber(locks, space, (first + step) % count, world))
      if (taken !== undefined) return taken
      waitLimit.queued = true
    }
    if (waitLimit.timeoutMs === 0)
      throw lockError('LOCK_TIMEOUT', `workerNumber ${space}: all ${count} numbers are taken or reserved`)
    await waitLimit.await(sleep(world.timers, RESCAN_DELAY_MS))
  }
}

/** A number that comes too late is given back. */
async function within(
  waitLimit: WaitLimit,
  trying: Promise<WorkerNumber | undefined>,
): Promise<WorkerNumber | undefined> {
  try {
    return await waitLimit.await(trying)
  } catch (error) {
    void Promise.allSettled([trying.then((late) => late?.close())])
    throw error
  }
}

/** Undefined: somebody has it, or what its last holder reserved is not over. */
async function tryNumber(
  { records, tryLock }: NumberedLocks,
  space: string,
  number: number,
  world: LockWorld,
): Promise<WorkerNumber | undefined> {
  const key = `worker:${space}:${number}`
  const lease = await tryLock(key).catch((error: unknown) => {
    if (isFenbuError(error, 'LOCK_TIMEOUT')) return undefined
    throw error
  })
  if (lease === undefined) return undefined
  try {
    const found = await records.load(key)
    if (reservedUntilMs(found) <= world.clock.wallMs()) {
      const reservation = new Reservation(records, key, String(lease.token.value), found)
      await reservation.take()
      if (lease.isHeld()) return heldNumber(lease, number, reservation, world)
    }
  } catch (error) {
    // The last holder was frozen, not gone, and has just reserved more.
    if (!isFenbuError(error, 'LOCK_LOST')) {
      await lease.close()
      throw error
    }
  }
  await lease.close()
  return undefined
}

function heldNumber(
  lease: FencedLease,
  number: number,
  reservation: Reservation,
  { clock }: LockWorld,
): WorkerNumber {
  const freeFromMs = reservation.untilMs
  return {
    name: lease.name,
    token: lease.token,
    signal: lease.signal,
    isHeld: () => lease.isHeld(),
    remainingMs: () => lease.remainingMs(),
    close: () => lease.close(),
    [Symbol.asyncDispose]: () => lease.close(),
    number,
    freeFromMs,
    get reservedUntilMs() {
      return reservation.untilMs
    },
    reserve: async (untilMs) => {
      const latestMs = clock.wallMs() + RESERVE_MS_MAX
      wholeNumberOption(lease.name, 'untilMs', untilMs, 0, 0, Math.floor(latestMs))
      await reservation.extend(untilMs)
    },
    giveBack: async (untilMs) => {
      wholeNumberOption(lease.name, 'untilMs', untilMs, 0, freeFromMs)
      await reservation.shorten(untilMs)
    },
  }
}
