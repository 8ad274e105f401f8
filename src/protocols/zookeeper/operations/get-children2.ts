import { ERROR_CODE } from '../wire/error-code.ts'
import { record, ustring, vector } from '../wire/jute.ts'
import { type Stat, stat } from '../wire/stat.ts'
import { type ClientMethod, WATCH_OPTIONS, type WatchOptions, watchOf } from './client-call.ts'
import { listedNode } from './get-children.ts'
import type { ReadOperation } from './operation.ts'
import { type PathWatchRequest, pathWatchRequest } from './requests.ts'

export interface GetChildren2Reply {
  readonly children: readonly string[]
  /** Stat of the parent. */
  readonly stat: Stat
}

export interface ChildrenMethod {
  /** Names of the children, in no order. Fails with `COORDINATION_NO_NODE`, and then sets no watch. */
  children(path: string, options?: WatchOptions): Promise<{ children: readonly string[]; stat: Stat }>
}

export const getChildren2: ReadOperation<PathWatchRequest, GetChildren2Reply> & {
  readonly client: ClientMethod<ChildrenMethod, PathWatchRequest, GetChildren2Reply>
} = {
  name: 'getChildren2',
  code: 12,
  kind: 'read',
  request: pathWatchRequest,
  reply: record('GetChildren2Reply', { children: vector(ustring), stat }),
  errors: [ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH],
  read(request, tree, context, reply) {
    const node = listedNode(request, tree, context)
    if (typeof node === 'number') return node
    reply.bytes(tree.listing(node))
    node.writeStat(reply)
    return ERROR_CODE.OK
  },
  client: {
    name: 'children',
    options: WATCH_OPTIONS,
    call(paths, path, options) {
      const inside = paths.inside(path)
      const watch = watchOf('child', inside, options)
      return {
        what: `children ${path}`,
        request: { path: inside, watch: watch !== undefined },
        options,
        watch,
        result: (reply) => reply,
      }
    },
  },
}
