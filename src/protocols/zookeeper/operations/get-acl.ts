import { maskedEntries } from '../tree/acl-table.ts'
import { type Acl, aclList, PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { record } from '../wire/jute.ts'
import { type Stat, stat } from '../wire/stat.ts'
import type { ClientMethod, ReadOptions } from './client-call.ts'
import { READ_OPTIONS } from './client-call.ts'
import type { ReadOperation } from './operation.ts'
import { type PathRequest, pathRequest } from './requests.ts'

export interface GetAclReply {
  readonly acl: readonly Acl[]
  readonly stat: Stat
}

export interface GetAclMethod {
  /**
   * Returns the ACL of a node. Digest hashes are masked unless the caller has `admin`. Fails with
   * `COORDINATION_NO_NODE` or `COORDINATION_NO_AUTH`.
   */
  getAcl(path: string, options?: ReadOptions): Promise<{ acl: readonly Acl[]; stat: Stat }>
}

export const getAcl: ReadOperation<PathRequest, GetAclReply> & {
  readonly client: ClientMethod<GetAclMethod, PathRequest, GetAclReply>
} = {
  name: 'getACL',
  code: 6,
  kind: 'read',
  request: pathRequest,
  reply: record('GetACLReply', { acl: aclList, stat }),
  errors: [ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH],
  read({ path }, tree, { identities }, reply) {
    const node = tree.get(path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.READ | PERMISSION.ADMIN, identities)) return ERROR_CODE.NO_AUTH
    const { entries } = node.acl
    const isAdmin = node.acl.permits(PERMISSION.ADMIN, identities)
    aclList.write(reply, isAdmin ? entries : maskedEntries(entries))
    node.writeStat(reply)
    return ERROR_CODE.OK
  },
  client: {
    name: 'getAcl',
    options: READ_OPTIONS,
    call: (paths, path, options) => ({
      what: `getAcl ${path}`,
      request: { path: paths.inside(path) },
      options,
      result: (reply) => reply,
    }),
  },
}
