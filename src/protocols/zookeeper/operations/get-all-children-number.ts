import { PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { int, record } from '../wire/jute.ts'
import type { ClientMethod, ReadOptions } from './client-call.ts'
import { READ_OPTIONS } from './client-call.ts'
import type { ReadOperation } from './operation.ts'
import { type PathRequest, pathRequest } from './requests.ts'

export interface GetAllChildrenNumberReply {
  /** Number of descendants. */
  readonly total: number
}

export interface AllChildrenNumberMethod {
  /** Returns the number of descendants of a node. Fails with `COORDINATION_NO_NODE`. */
  allChildrenNumber(path: string, options?: ReadOptions): Promise<number>
}

export const getAllChildrenNumber: ReadOperation<PathRequest, GetAllChildrenNumberReply> & {
  readonly client: ClientMethod<AllChildrenNumberMethod, PathRequest, GetAllChildrenNumberReply>
} = {
  name: 'getAllChildrenNumber',
  code: 104,
  kind: 'read',
  request: pathRequest,
  reply: record('GetAllChildrenNumberReply', { total: int }),
  errors: [ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH],
  read({ path }, tree, { identities }, reply) {
    const node = tree.get(path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.READ, identities)) return ERROR_CODE.NO_AUTH
    reply.int32(node.path === '/' ? tree.size - 1 : tree.countBelow(node))
    return ERROR_CODE.OK
  },
  client: {
    name: 'allChildrenNumber',
    options: READ_OPTIONS,
    call: (paths, path, options) => ({
      what: `allChildrenNumber ${path}`,
      request: { path: paths.inside(path) },
      options,
      result: ({ total }) => total,
    }),
  },
}
