import { isFenbuError, sleep, wholeNumberOption } from '../../platform/base/index.ts'
import { lockError, type RecordStore, Reservation, reservedUntilMs } from '../core/index.ts'
import type { FencedLease } from '../lease.ts'
import type { WaitLimit } from '../recipes/wait-limit.ts'
import type { LockWorld } from '../world.ts'
import type { WorkerNumber } from './worker-number.ts'

/** Delay before all worker ids are tried again, in ms. */
const RESCAN_DELAY_MS = 200
/** Longest reservation, in ms. No other process can use the worker id until it ends. */
const RESERVE_MS_MAX = 3_600_000

/** The operations that worker-id allocation needs. */
export interface NumberedLocks {
  readonly records: RecordStore
  /** Acquires the lock if it is free; otherwise fails with `LOCK_TIMEOUT`. */
  tryLock(name: string): Promise<FencedLease>
}

/** Leases a free worker id. The scan starts at a random one, so that concurrent processes rarely collide. */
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

/** Applies the wait limit, and releases a worker id that arrives after it. */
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

/** Returns undefined if the worker id is locked, or its last reservation has not ended. */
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
    // `LOCK_LOST`: the previous holder was only paused, and has just extended its reservation.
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
