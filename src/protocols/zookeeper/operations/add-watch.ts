import { booleanOption } from '../../../platform/base/index.ts'
import { isTooDeepForRecursiveWatch, type WatchKind } from '../watches.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { int, type JuteRecord, record, ustring } from '../wire/jute.ts'
import { Changes } from './changes.ts'
import type { CallOptions, Change, ClientMethod } from './client-call.ts'
import type { ReadOperation } from './operation.ts'

export interface AddWatchRequest {
  /** The node need not exist. */
  readonly path: string
  /**
   * 0 (PERSISTENT): the node and its list of children. 1 (PERSISTENT_RECURSIVE): the node and all descendants, without
   * their lists.
   */
  readonly mode: number
}

export interface AddWatchReply {
  /** Always 0. */
  readonly error: number
}

export interface PersistentWatchOptions extends CallOptions {
  /** Also watches all descendants. Their own events then replace `children-changed`. Default false. */
  readonly recursive?: boolean
  /** Called with each change, before any reply that reflects it. With a listener, iterating yields no changes. */
  readonly listener?: (change: Change) => void
}

export interface WatchMethod {
  /**
   * Watches a node, which need not exist, until the watch is closed: `for await (const change of await
   * client.watch('/prices'))`. The watch survives reconnects and new sessions, and reports `missed` if it may have lost
   * events. To miss nothing, read the node after this call. `timeoutMs` limits setting the watch; `signal` ends it at
   * any time, and the iteration then throws the signal's reason.
   */
  watch(path: string, options?: PersistentWatchOptions): Promise<Changes>
}

const addWatchReply: JuteRecord<AddWatchReply> = record('ErrorResponse', { error: int })
const KINDS: readonly WatchKind[] = ['persistent', 'recursive']

/** Sets a persistent watch. */
export const addWatch: ReadOperation<AddWatchRequest, AddWatchReply> & {
  readonly client: ClientMethod<WatchMethod, AddWatchRequest, AddWatchReply>
} = {
  name: 'addWatch',
  code: 106,
  kind: 'read',
  request: record('AddWatchRequest', { path: ustring, mode: int }),
  reply: addWatchReply,
  errors: [ERROR_CODE.BAD_ARGUMENTS],
  read({ path, mode }, _tree, context, reply) {
    const kind = KINDS[mode]
    if (kind === undefined) return ERROR_CODE.MARSHALLING
    if (kind === 'recursive' && isTooDeepForRecursiveWatch(path)) return ERROR_CODE.BAD_ARGUMENTS
    context.watch(kind, path)
    reply.int32(ERROR_CODE.OK)
    return ERROR_CODE.OK
  },
  client: {
    name: 'watch',
    options: ['recursive', 'listener'],
    call(paths, path, options) {
      const inside = paths.inside(path)
      const mode = booleanOption(`watch ${path}`, 'recursive', options?.recursive, false) ? 1 : 0
      let changes: Changes
      return {
        what: `watch ${path}`,
        request: { path: inside, mode },
        options,
        persistent: {
          kind: mode === 1 ? 'recursive' : 'persistent',
          path: inside,
          changed: options?.listener ?? ((change) => changes.push(change)),
          ended: (reason) => changes.end(reason),
        },
        result(_reply, unwatch) {
          changes = new Changes(path, unwatch)
          return changes
        },
      }
    },
  },
}
