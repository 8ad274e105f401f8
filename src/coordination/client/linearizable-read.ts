import { type CallOptions, coordinationError, operations, STRICT_SYNC } from '../core/index.ts'
import { type Request, replyBody } from './request.ts'
import type { ClientSession } from './session/client-session.ts'

/** The answer to a read that had no sync in front of it on its connection. */
const UNGUARDED = Symbol('unguarded')

/**
 * Sends a read right behind a sync. If a connection ends between the two answers, the read may have gone to a server that
 * lags, and both are sent again. `options` is asked each time for what is left of the call's time.
 */
export async function readLinearizably<Fields, Result>(
  session: Pick<ClientSession, 'call' | 'connections'>,
  request: Request<Fields, Result>,
  options: () => CallOptions,
): Promise<Result> {
  const { what } = request
  for (;;) {
    let syncedOver: number | undefined
    const sync: Request<{ path: string }, void> = {
      what,
      operation: operations.sync,
      fields: { path: STRICT_SYNC.ASKED },
      result(error, reader) {
        const { path } = replyBody(what, error, reader, operations.sync.reply)
        if (path !== STRICT_SYNC.PROMISED) throw unsupported(what)
        syncedOver = session.connections
      },
    }
    const guarded: Request<Fields, Result | typeof UNGUARDED> = {
      ...request,
      result: (error, reader) =>
        syncedOver === session.connections ? request.result(error, reader) : UNGUARDED,
    }
    const [, answer] = await Promise.all([session.call(sync, options()), session.call(guarded, options())])
    if (answer !== UNGUARDED) return answer
  }
}

function unsupported(what: string): Error {
  return coordinationError(
    'COORDINATION_UNIMPLEMENTED',
    `${what}: this server promises no linearizable reads; those of ZooKeeper may be old, also behind a sync`,
  )
}
