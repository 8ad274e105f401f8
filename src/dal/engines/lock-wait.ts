// A lock for migrations lasts as long as its holder's session, which can outlive a lost host by hours. So a
// waiter tells the operator which session to end.
import { describeError, sleep } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'

/** A shorter wait is usual when several instances start together, and is not reported. */
const SILENT_MS = 1_000
const POLL_MS = 50

export interface AwaitedLock {
  tryAcquire(): Promise<boolean>
  /** Undefined if the lock has become free, or the engine does not name its holder. */
  findHolder?(): Promise<LockHolder | undefined>
}

/** A lock that a session can take several times, and must then release as often. */
export interface ReentrantLock extends AwaitedLock {
  release(): Promise<unknown>
}

export interface LockHolder {
  readonly description: string
  /** The statement that ends the holder's session. */
  readonly endSql: string
}

/** Polls a lock for a short time. If it stays held, this warns and returns false, and the caller goes on waiting. */
export async function acquireOrWarn(label: string, lock: AwaitedLock): Promise<boolean> {
  const warnAtMs = performance.now() + SILENT_MS
  while (!(await lock.tryAcquire())) {
    if (performance.now() >= warnAtMs) {
      const text = `${label}: waiting for the migration lock, which is held by ${await holderOf(lock)}`
      warn(text, { type: 'FenbuMigrationLock' })
      return false
    }
    await sleep(nodeTimers, POLL_MS)
  }
  return true
}

async function holderOf(lock: AwaitedLock): Promise<string> {
  try {
    const holder = await lock.findHolder?.()
    if (holder === undefined) return 'another connection'
    return `${holder.description}; if its process is gone, end that session with: ${holder.endSql}`
  } catch (error) {
    return `a connection that could not be identified (${describeError(error)})`
  }
}
