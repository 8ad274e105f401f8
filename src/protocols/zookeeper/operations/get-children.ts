import type { Node } from '../tree/node.ts'
import type { Tree } from '../tree/tree.ts'
import { PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE, type ErrorCode } from '../wire/error-code.ts'
import { record, ustring, vector } from '../wire/jute.ts'
import type { MultiStep } from './client-call.ts'
import type { ReadContext, ReadOperation } from './operation.ts'
import { type PathWatchRequest, pathWatchRequest } from './requests.ts'

export interface GetChildrenReply {
  /** Names without the path, in no order. */
  readonly children: readonly string[]
}

export interface ChildrenStep {
  readonly type: 'children'
  readonly path: string
}

export interface ChildrenStepResult {
  readonly type: 'children'
  readonly children: readonly string[]
}

/** Used for multiRead, which does not accept getChildren2. The client's `children` sends getChildren2. */
export const getChildren: ReadOperation<PathWatchRequest, GetChildrenReply> & {
  readonly readStep: MultiStep<ChildrenStep, ChildrenStepResult, PathWatchRequest, GetChildrenReply>
} = {
  name: 'getChildren',
  code: 8,
  kind: 'read',
  partOf: 'multiRead',
  request: pathWatchRequest,
  reply: record('GetChildrenReply', { children: vector(ustring) }),
  errors: [ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH],
  read(request, tree, context, reply) {
    const node = listedNode(request, tree, context)
    if (typeof node === 'number') return node
    reply.bytes(tree.listing(node))
    return ERROR_CODE.OK
  },
  readStep: {
    type: 'children',
    request: ({ path }, paths) => ({ path: paths.inside(path), watch: false }),
    result: (reply) => reply,
  },
}

/** The checks that getChildren and getChildren2 share. Returns the node or an error code. */
export function listedNode(request: PathWatchRequest, tree: Tree, context: ReadContext): Node | ErrorCode {
  const node = tree.get(request.path)
  if (node === undefined) return ERROR_CODE.NO_NODE
  if (!node.acl.permits(PERMISSION.READ, context.identities)) return ERROR_CODE.NO_AUTH
  if (!tree.isListable(node, context.listingBytesMax)) return ERROR_CODE.BAD_ARGUMENTS
  if (request.watch) context.watch('children', request.path)
  return node
}
