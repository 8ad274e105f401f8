import { type JuteRecord, milliseconds, record } from '../wire/jute.ts'
import {
  applyCreate2,
  CREATE_ERRORS,
  type Create2Reply,
  type CreateRequest,
  create2Reply,
  createRequest,
  createWithStat,
} from './create.ts'
import type { WriteOperation } from './operation.ts'

export interface CreateTtlRequest extends CreateRequest {
  /** The node is deleted once it has no children and has not been written for this long. */
  readonly ttlMs: number
}

const createTtlRequest: JuteRecord<CreateTtlRequest> = record('CreateTTLRequest', {
  ...createRequest.fields,
  ttlMs: milliseconds,
})

const operation: WriteOperation<CreateTtlRequest, Create2Reply> = {
  name: 'createTTL',
  code: 21,
  kind: 'write',
  partOf: 'multi',
  request: createTtlRequest,
  reply: create2Reply,
  errors: CREATE_ERRORS,
  apply: (request, transaction, reply) => applyCreate2(request, transaction, reply, request.ttlMs),
}

const answeredAsCreate2 = { ...operation, code: createWithStat.code }

export const createTtl: WriteOperation<CreateTtlRequest, Create2Reply> = {
  ...operation,
  withinMulti: () => answeredAsCreate2,
}
