import { type CallOptions, coordinationError, operations, STRICT_SYNC } from '../protocols/zookeeper/index.ts'
import { type Request, replyBody } from './request.ts'
import type { ClientSession } from './session/client-session.ts'

/** Result of a read that was not preceded by a sync on the same connection. */
const UNGUARDED = Symbol('unguarded')

/**
 * Pipelines a sync and a read. If the connection changes between the two replies, the read may have reached a lagging
 * server, so both are sent again. `options` returns the remaining time for each attempt.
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
        if (path !== STRICT_SYNC.CONFIRMED) throw unsupported(what)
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
    `${what}: this server does not support linearizable reads; ZooKeeper may return stale data even after a sync`,
  )
}
