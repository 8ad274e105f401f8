import { ERROR_CODE } from '../wire/error-code.ts'
import type { Stat } from '../wire/stat.ts'
import { type ClientMethod, WATCH_OPTIONS, type WatchOptions, watchOf } from './client-call.ts'
import type { ReadOperation } from './operation.ts'
import { type PathWatchRequest, pathWatchRequest, type StatReply, statReply } from './requests.ts'

export interface ExistsMethod {
  /** Returns the Stat of a node, or undefined if it does not exist. A watch is set in both cases. */
  exists(path: string, options?: WatchOptions): Promise<Stat | undefined>
}

/** Needs no permission, as in ZooKeeper 3.8. */
export const exists: ReadOperation<PathWatchRequest, StatReply> & {
  readonly client: ClientMethod<ExistsMethod, PathWatchRequest, StatReply>
} = {
  name: 'exists',
  code: 3,
  kind: 'read',
  request: pathWatchRequest,
  reply: statReply,
  errors: [ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.NO_NODE],
  read({ path, watch }, tree, context, reply) {
    const node = tree.get(path)
    if (node === undefined && path.includes('\0')) return ERROR_CODE.BAD_ARGUMENTS
    // A watch on a missing node fires when the node is created.
    if (watch) context.watch('data', path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    node.writeStat(reply)
    return ERROR_CODE.OK
  },
  client: {
    name: 'exists',
    options: WATCH_OPTIONS,
    call(paths, path, options) {
      const inside = paths.inside(path)
      const watch = watchOf('data', inside, options)
      return {
        what: `exists ${path}`,
        request: { path: inside, watch: watch !== undefined },
        options,
        watch,
        result: ({ stat }) => stat,
        absent: () => undefined,
      }
    },
  },
}
