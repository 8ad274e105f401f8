import { invalidOption, oneOfOption, wholeNumberOption } from '../../../platform/base/index.ts'
import type { Acl } from '../wire/acl.ts'
import type { Stat } from '../wire/stat.ts'
import {
  type CallOptions,
  type ClientMethod,
  checkedAcl,
  checkedData,
  type MultiStep,
  type Paths,
} from './client-call.ts'
import {
  applyCreate2,
  CREATE_ERRORS,
  CREATE_FLAGS,
  type Create2Reply,
  type CreateReply,
  type CreateRequest,
  create2Reply,
  createRequest,
  createWithinMulti,
  TTL_MS_MAX,
} from './create.ts'
import { createContainer } from './create-container.ts'
import { type CreateTtlRequest, createTtl } from './create-ttl.ts'
import type { Operation, WriteOperation } from './operation.ts'

export type CreateMode =
  | 'persistent'
  | 'ephemeral'
  | 'persistent-sequential'
  | 'ephemeral-sequential'
  | 'container'

/** The kind and the ACL of a new node. */
interface NodeOptions {
  /** Default `persistent`. A `container` is deleted by the server some time after its last child. */
  readonly mode?: CreateMode
  /**
   * Makes a persistent node expire once it has no children and has not been written for this long, in ms. ZooKeeper
   * rejects it with `COORDINATION_UNIMPLEMENTED` unless `extendedTypesEnabled` is set.
   */
  readonly ttlMs?: number
  /** The node's ACL. Default: the client's `acl`. */
  readonly acl?: readonly Acl[]
}

export interface CreateOptions extends CallOptions, NodeOptions {}

export interface CreateMethod {
  /** Creates a node. Fails with `COORDINATION_NODE_EXISTS`, `COORDINATION_NO_NODE` (no parent). */
  create(path: string, data: Uint8Array, options?: CreateOptions): Promise<{ path: string; stat: Stat }>
}

export interface CreateStep extends NodeOptions {
  readonly type: 'create'
  readonly path: string
  readonly data: Uint8Array
}

export interface CreateStepResult {
  readonly type: 'create'
  /** The actual path, including the suffix of a sequential node. */
  readonly path: string
  /** Undefined on ZooKeeper 3.8, which omits it in a multi. */
  readonly stat: Stat | undefined
}

const FLAGS: Readonly<Record<CreateMode, number>> = {
  persistent: CREATE_FLAGS.PERSISTENT,
  ephemeral: CREATE_FLAGS.EPHEMERAL,
  'persistent-sequential': CREATE_FLAGS.PERSISTENT_SEQUENTIAL,
  'ephemeral-sequential': CREATE_FLAGS.EPHEMERAL_SEQUENTIAL,
  container: CREATE_FLAGS.CONTAINER,
}
/** Flags of the modes that allow a TTL. */
const TTL_FLAGS: Readonly<Partial<Record<CreateMode, number>>> = {
  persistent: CREATE_FLAGS.TTL,
  'persistent-sequential': CREATE_FLAGS.TTL_SEQUENTIAL,
}
const MODES = Object.keys(FLAGS) as readonly CreateMode[]

/** A create whose reply includes the Stat. Its czxid can serve as a fencing token. */
export const create2: WriteOperation<CreateRequest, Create2Reply> & {
  readonly client: ClientMethod<CreateMethod, CreateRequest, Create2Reply>
  readonly step: MultiStep<CreateStep, CreateStepResult, CreateRequest, CreateReply & Partial<Create2Reply>>
} = {
  name: 'create2',
  code: 15,
  kind: 'write',
  partOf: 'multi',
  withinMulti: createWithinMulti,
  request: createRequest,
  reply: create2Reply,
  errors: CREATE_ERRORS,
  apply: applyCreate2,
  client: {
    name: 'create',
    options: ['mode', 'ttlMs', 'acl'],
    call(paths, path, data, options) {
      const what = `create ${path}`
      return {
        what,
        as: operationOf(options),
        request: requestOf(what, { path, data, ...options }, paths),
        options,
        result: (reply) => ({ path: paths.outside(reply.path), stat: reply.stat }),
      }
    },
  },
  step: {
    type: 'create',
    as: operationOf,
    request: (step, paths) => requestOf(`multi, create ${step.path}`, step, paths),
    result: ({ path, stat }, paths) => ({ path: paths.outside(path), stat }),
  },
}

/** ZooKeeper has separate opcodes for containers and TTL nodes. */
function operationOf(options: NodeOptions | undefined): Operation<CreateRequest, Create2Reply> | undefined {
  if (options?.ttlMs !== undefined) return createTtl
  return options?.mode === 'container' ? createContainer : undefined
}

function requestOf(
  what: string,
  asked: NodeOptions & { readonly path: string; readonly data: Uint8Array },
  paths: Paths,
): CreateRequest | CreateTtlRequest {
  const mode = oneOfOption(what, 'mode', asked.mode, 'persistent', MODES)
  const request = {
    path: paths.inside(asked.path),
    data: checkedData(what, asked.data),
    acl: asked.acl === undefined ? paths.acl : checkedAcl(what, asked.acl),
    flags: FLAGS[mode],
  }
  if (asked.ttlMs === undefined) return request
  const flags = TTL_FLAGS[mode]
  if (flags === undefined)
    throw invalidOption(what, 'mode', mode, `${Object.keys(TTL_FLAGS).join(', ')} for a node with ttlMs`)
  return { ...request, flags, ttlMs: wholeNumberOption(what, 'ttlMs', asked.ttlMs, 0, 1, TTL_MS_MAX) }
}
