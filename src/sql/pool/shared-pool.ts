// A pool that `fenbu/dal` has opened. Its own statements and the coordinator each have a fixed share of the connections.
import type { Session } from '../session.ts'

export interface SharedPool {
  /** The number of connections that the coordinator may hold. The driver's pool is larger. */
  readonly size: number
  /** Called before each checkout. Returns a promise if the caller must wait, which rejects after a bounded time. */
  take(): Promise<void> | undefined
  /** Runs the checkout from the driver's pool. Fails sooner than the driver if the server proves silent. */
  open(open: () => Promise<Session>): Promise<Session>
  /** Called once for each `take` that has succeeded. */
  release(): void
}

const shares = new WeakMap<object, SharedPool>()

/** Call it before the driver's pool is passed to `connect`. */
export function sharePool(handle: object, share: SharedPool): void {
  shares.set(handle, share)
}

export function shareOf(handle: object): SharedPool | undefined {
  return shares.get(handle)
}

/** Makes `open` keep to the limit of a shared pool. For any other pool it returns `open` itself. */
export function withinShare(handle: object, open: () => Promise<Session>): () => Promise<Session> {
  const share = shares.get(handle)
  if (share === undefined) return open

  return async () => {
    const waiting = share.take()
    if (waiting) await waiting

    let session: Session
    try {
      session = await share.open(open)
    } catch (error) {
      share.release()
      throw error
    }

    let isHeld = true
    const release = (isLost: boolean): void => {
      session.release(isLost)
      if (isHeld) share.release()
      isHeld = false
    }
    return { ...session, release }
  }
}
