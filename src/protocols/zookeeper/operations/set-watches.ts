import type { Tree } from '../tree/tree.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { type JuteRecord, long, nothing, record, ustring, vector } from '../wire/jute.ts'
import { EVENT_TYPE } from '../wire/watch-event.ts'
import { type Zxid, zxidFromBigint } from '../zxid.ts'
import type { ReadContext, ReadOperation } from './operation.ts'

export interface SetWatchesRequest {
  /** The last zxid that the client saw. It has missed all later changes. */
  readonly relativeZxid: bigint
  readonly data: readonly string[]
  /** Missing nodes that are watched for their creation. */
  readonly exist: readonly string[]
  readonly children: readonly string[]
}

export const setWatchesRequest: JuteRecord<SetWatchesRequest> = record('SetWatchesRequest', {
  relativeZxid: long,
  data: vector(ustring),
  exist: vector(ustring),
  children: vector(ustring),
})

/** A zxid before that of every node, including the reserved ones. */
const BEFORE_ALL: Zxid = { epoch: -1, counter: 0 }

/** Restores watches after a reconnect. A watch whose event was missed fires at once instead. */
export const setWatches: ReadOperation<SetWatchesRequest, undefined> = {
  name: 'setWatches',
  code: 101,
  kind: 'watch',
  request: setWatchesRequest,
  reply: nothing,
  errors: [],
  read(request, tree, context) {
    watchAgain(request, tree, context)
    return ERROR_CODE.OK
  },
}

export function watchAgain(request: SetWatchesRequest, tree: Tree, context: ReadContext): void {
  const lastSeen = zxidFromBigint(request.relativeZxid)
  const seen = tree.wasRestoredAfter(lastSeen) ? BEFORE_ALL : lastSeen
  for (const path of request.data) watchData(path, seen, tree, context)
  for (const path of request.exist) watchCreation(path, tree, context)
  for (const path of request.children) watchChildren(path, seen, tree, context)
}

function watchData(path: string, seen: Zxid, tree: Tree, context: ReadContext): void {
  const node = tree.get(path)
  if (node === undefined) context.notify(EVENT_TYPE.DELETED, path)
  else if (node.changedAfter(seen)) context.notify(EVENT_TYPE.DATA_CHANGED, path)
  else context.watch('data', path)
}

function watchCreation(path: string, tree: Tree, context: ReadContext): void {
  if (tree.get(path) === undefined) context.watch('data', path)
  else context.notify(EVENT_TYPE.CREATED, path)
}

function watchChildren(path: string, seen: Zxid, tree: Tree, context: ReadContext): void {
  const node = tree.get(path)
  if (node === undefined) context.notify(EVENT_TYPE.DELETED, path)
  else if (node.childrenChangedAfter(seen)) context.notify(EVENT_TYPE.CHILDREN_CHANGED, path)
  else context.watch('children', path)
}
