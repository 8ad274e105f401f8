import type { WatchKind } from '../watches.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { int, type JuteRecord, nothing, record, ustring } from '../wire/jute.ts'
import type { CallOptions, ClientMethod } from './client-call.ts'
import type { ReadOperation } from './operation.ts'

export interface WatcherRequest {
  readonly path: string
  /** 1 children, 2 data, 3 any, 4 persistent, 5 persistent and recursive. */
  readonly type: number
}

export const watcherRequest: JuteRecord<WatcherRequest> = record('CheckWatchesRequest', {
  path: ustring,
  type: int,
})

/** The watch kinds for each `type` of a request. */
export const WATCHER_KINDS: ReadonlyMap<number, readonly WatchKind[]> = new Map([
  [1, ['children']],
  [2, ['data']],
  [3, ['data', 'children', 'persistent', 'recursive']],
  [4, ['persistent']],
  [5, ['recursive']],
])

/** The `type` that matches every kind of watch. All ZooKeeper versions support it. */
export const ANY_WATCH = 3

export interface IsWatchedMethod {
  /** Returns true if the server holds any watch of this client on the node. */
  isWatched(path: string, options?: CallOptions): Promise<boolean>
}

/** Checks whether the connection watches a path. */
export const checkWatches: ReadOperation<WatcherRequest, undefined> & {
  readonly client: ClientMethod<IsWatchedMethod, WatcherRequest, undefined>
} = {
  name: 'checkWatches',
  code: 17,
  kind: 'read',
  request: watcherRequest,
  reply: nothing,
  errors: [ERROR_CODE.NO_WATCHER],
  read({ path, type }, _tree, context) {
    const kinds = WATCHER_KINDS.get(type)
    if (kinds === undefined) return ERROR_CODE.MARSHALLING
    return kinds.some((kind) => context.isWatched(kind, path)) ? ERROR_CODE.OK : ERROR_CODE.NO_WATCHER
  },
  client: {
    name: 'isWatched',
    call: (paths, path, options) => ({
      what: `isWatched ${path}`,
      request: { path: paths.inside(path), type: ANY_WATCH },
      options,
      result: () => true,
      absent: () => false,
    }),
  },
}
