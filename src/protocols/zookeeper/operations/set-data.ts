import { isValidPath } from '../path.ts'
import { PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { buffer, int, record, ustring } from '../wire/jute.ts'
import type { Stat } from '../wire/stat.ts'
import { EVENT_TYPE } from '../wire/watch-event.ts'
import {
  type ClientMethod,
  checkedData,
  type MultiStep,
  type VersionOptions,
  versionOf,
} from './client-call.ts'
import type { WriteOperation } from './operation.ts'
import { type StatReply, statReply, versionMatches } from './requests.ts'

export interface SetDataRequest {
  readonly path: string
  readonly data: Uint8Array | null
  /** -1 for any. */
  readonly version: number
}

export interface SetMethod {
  /** Replaces the data of a node. Fails with `COORDINATION_NO_NODE`, `COORDINATION_BAD_VERSION`. */
  set(path: string, data: Uint8Array, options?: VersionOptions): Promise<Stat>
}

export interface SetStep {
  readonly type: 'set'
  readonly path: string
  readonly data: Uint8Array
  /** Expected version. Default: any. */
  readonly version?: number
}

export interface SetStepResult {
  readonly type: 'set'
  readonly stat: Stat
}

export const setData: WriteOperation<SetDataRequest, StatReply> & {
  readonly client: ClientMethod<SetMethod, SetDataRequest, StatReply>
  readonly step: MultiStep<SetStep, SetStepResult, SetDataRequest, StatReply>
} = {
  name: 'setData',
  code: 5,
  kind: 'write',
  partOf: 'multi',
  request: record('SetDataRequest', { path: ustring, data: buffer, version: int }),
  reply: statReply,
  errors: [ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH, ERROR_CODE.BAD_VERSION],
  apply({ path, data, version }, transaction, reply) {
    const { tree, session } = transaction
    if (!isValidPath(path)) return ERROR_CODE.BAD_ARGUMENTS
    const node = tree.get(path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.WRITE, session.identities)) return ERROR_CODE.NO_AUTH
    if (!versionMatches(version, node.version)) return ERROR_CODE.BAD_VERSION
    tree.setData(node, data, transaction)
    transaction.changed(EVENT_TYPE.DATA_CHANGED, node)
    node.writeStat(reply)
    return ERROR_CODE.OK
  },
  client: {
    name: 'set',
    options: ['version'],
    call(paths, path, data, options) {
      const what = `set ${path}`
      const version = versionOf(path, options?.version)
      return {
        what,
        request: { path: paths.inside(path), data: checkedData(what, data), version },
        options,
        result: ({ stat }) => stat,
      }
    },
  },
  step: {
    type: 'set',
    request: ({ path, data, version }, paths) => ({
      path: paths.inside(path),
      data: checkedData(`multi, set ${path}`, data),
      version: versionOf(path, version),
    }),
    result: ({ stat }) => ({ stat }),
  },
}
