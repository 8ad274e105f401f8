import { isValidPath } from '../path.ts'
import { PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { int, nothing, record, ustring } from '../wire/jute.ts'
import type { MultiStep } from './client-call.ts'
import type { WriteOperation } from './operation.ts'
import { versionMatches } from './requests.ts'

export interface CheckRequest {
  readonly path: string
  /** -1 matches any version, which only checks that the node exists. */
  readonly version: number
}

export interface CheckStep {
  readonly type: 'check'
  readonly path: string
  readonly version: number
}

export interface CheckStepResult {
  readonly type: 'check'
}

/** A condition in a multi. Sent alone, it also goes through the log and changes nothing. */
export const check: WriteOperation<CheckRequest, undefined> & {
  readonly step: MultiStep<CheckStep, CheckStepResult, CheckRequest, undefined>
} = {
  name: 'check',
  code: 13,
  kind: 'write',
  partOf: 'multi',
  request: record('CheckRequest', { path: ustring, version: int }),
  reply: nothing,
  errors: [ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH, ERROR_CODE.BAD_VERSION],
  apply({ path, version }, { tree, session }) {
    if (!isValidPath(path)) return ERROR_CODE.BAD_ARGUMENTS
    const node = tree.get(path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.READ, session.identities)) return ERROR_CODE.NO_AUTH
    return versionMatches(version, node.version) ? ERROR_CODE.OK : ERROR_CODE.BAD_VERSION
  },
  step: {
    type: 'check',
    request: ({ path, version }, paths) => ({ path: paths.inside(path), version }),
    result: () => ({}),
  },
}
