import { ERROR_CODE } from '../wire/error-code.ts'
import { nothing } from '../wire/jute.ts'
import { ANY_WATCH, WATCHER_KINDS, type WatcherRequest, watcherRequest } from './check-watches.ts'
import type { CallOptions, ClientMethod } from './client-call.ts'
import type { ReadOperation } from './operation.ts'

export interface UnwatchMethod {
  /**
   * Removes all of this client's watches on a node, including those of its other handles. One-shot watches never fire,
   * and persistent ones end. Returns true if there were any.
   */
  unwatch(path: string, options?: CallOptions): Promise<boolean>
}

/** Ends the connection's watches of a path. */
export const removeWatches: ReadOperation<WatcherRequest, undefined> & {
  readonly client: ClientMethod<UnwatchMethod, WatcherRequest, undefined>
} = {
  name: 'removeWatches',
  code: 18,
  kind: 'read',
  request: watcherRequest,
  reply: nothing,
  errors: [ERROR_CODE.NO_WATCHER],
  read({ path, type }, _tree, context) {
    const kinds = WATCHER_KINDS.get(type)
    if (kinds === undefined) return ERROR_CODE.MARSHALLING
    const watched = kinds.filter((kind) => context.isWatched(kind, path))
    for (const kind of watched) context.unwatch(kind, path)
    return watched.length > 0 ? ERROR_CODE.OK : ERROR_CODE.NO_WATCHER
  },
  client: {
    name: 'unwatch',
    call(paths, path, options) {
      const inside = paths.inside(path)
      return {
        what: `unwatch ${path}`,
        request: { path: inside, type: ANY_WATCH },
        options,
        unwatched: inside,
        result: () => true,
        absent: () => false,
      }
    },
  },
}
