import {
  applyCreate2,
  CREATE_ERRORS,
  type Create2Reply,
  type CreateRequest,
  create2Reply,
  createRequest,
  createWithinMulti,
} from './create.ts'
import type { WriteOperation } from './operation.ts'

/** The opcode that clients send for a container. As with every create, the flags determine the kind of node. */
export const createContainer: WriteOperation<CreateRequest, Create2Reply> = {
  name: 'createContainer',
  code: 19,
  kind: 'write',
  partOf: 'multi',
  withinMulti: createWithinMulti,
  request: createRequest,
  reply: create2Reply,
  errors: CREATE_ERRORS,
  apply: applyCreate2,
}
