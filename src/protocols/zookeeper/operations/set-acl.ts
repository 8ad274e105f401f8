import { isValidPath } from '../path.ts'
import { type Acl, aclList, PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { int, record, ustring } from '../wire/jute.ts'
import type { Stat } from '../wire/stat.ts'
import { type ClientMethod, checkedAcl, type VersionOptions, versionOf } from './client-call.ts'
import type { WriteOperation } from './operation.ts'
import { type StatReply, statReply, versionMatches } from './requests.ts'

export interface SetAclRequest {
  readonly path: string
  readonly acl: readonly Acl[]
  /** Compared with aversion; -1 for any. */
  readonly version: number
}

export interface SetAclMethod {
  /**
   * Replaces the ACL of a node; `version` is compared with `stat.aversion`. Its children keep theirs, and no watch
   * fires. Fails with `COORDINATION_NO_NODE`, `COORDINATION_NO_AUTH`, `COORDINATION_BAD_VERSION`,
   * `COORDINATION_INVALID_ACL`.
   */
  setAcl(path: string, acl: readonly Acl[], options?: VersionOptions): Promise<Stat>
}

/** Fires no watch and leaves mzxid alone. */
export const setAcl: WriteOperation<SetAclRequest, StatReply> & {
  readonly client: ClientMethod<SetAclMethod, SetAclRequest, StatReply>
} = {
  name: 'setACL',
  code: 7,
  kind: 'write',
  request: record('SetACLRequest', { path: ustring, acl: aclList, version: int }),
  reply: statReply,
  errors: [
    ERROR_CODE.BAD_ARGUMENTS,
    ERROR_CODE.INVALID_ACL,
    ERROR_CODE.NO_NODE,
    ERROR_CODE.NO_AUTH,
    ERROR_CODE.BAD_VERSION,
  ],
  apply(request, { tree, session }, reply) {
    if (!isValidPath(request.path)) return ERROR_CODE.BAD_ARGUMENTS
    const acl = tree.acls.resolve(request.acl, session.identities)
    if (acl === undefined) return ERROR_CODE.INVALID_ACL
    const node = tree.get(request.path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.ADMIN, session.identities)) return ERROR_CODE.NO_AUTH
    if (!versionMatches(request.version, node.aversion)) return ERROR_CODE.BAD_VERSION
    tree.setAcl(node, acl)
    node.writeStat(reply)
    return ERROR_CODE.OK
  },
  client: {
    name: 'setAcl',
    options: ['version'],
    call(paths, path, acl, options) {
      const what = `setAcl ${path}`
      const version = versionOf(path, options?.version)
      return {
        what,
        request: { path: paths.inside(path), acl: checkedAcl(what, acl), version },
        options,
        result: ({ stat }) => stat,
      }
    },
  },
}
