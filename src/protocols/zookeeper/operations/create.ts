import type { ByteWriter } from '../../../platform/bytes/index.ts'
import { isValidPath, parentPath, sequenceSuffix } from '../path.ts'
import type { SessionState } from '../session.ts'
import type { Node } from '../tree/node.ts'
import type { Lifetime } from '../tree/tree.ts'
import { type Acl, aclList, PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE, type ErrorCode } from '../wire/error-code.ts'
import { buffer, int, type JuteRecord, record, ustring } from '../wire/jute.ts'
import { type Stat, stat } from '../wire/stat.ts'
import { EVENT_TYPE } from '../wire/watch-event.ts'
import type { Transaction, WriteOperation } from './operation.ts'

/** The `flags` of a create. */
export const CREATE_FLAGS = {
  PERSISTENT: 0,
  EPHEMERAL: 1,
  PERSISTENT_SEQUENTIAL: 2,
  EPHEMERAL_SEQUENTIAL: 3,
  CONTAINER: 4,
  TTL: 5,
  TTL_SEQUENTIAL: 6,
} as const

export interface CreateRequest {
  readonly path: string
  readonly data: Uint8Array | null
  readonly acl: readonly Acl[]
  readonly flags: number
}

export interface CreateReply {
  /** The actual path, including the suffix of a sequential node. */
  readonly path: string
}

export const createRequest: JuteRecord<CreateRequest> = record('CreateRequest', {
  path: ustring,
  data: buffer,
  acl: aclList,
  flags: int,
})

export const CREATE_ERRORS: readonly ErrorCode[] = [
  ERROR_CODE.BAD_ARGUMENTS,
  ERROR_CODE.INVALID_ACL,
  ERROR_CODE.NO_NODE,
  ERROR_CODE.NO_AUTH,
  ERROR_CODE.NODE_EXISTS,
  ERROR_CODE.NO_CHILDREN_FOR_EPHEMERALS,
  ERROR_CODE.QUOTA_EXCEEDED,
]

export interface Create2Reply extends CreateReply {
  readonly stat: Stat
}

export const create2Reply: JuteRecord<Create2Reply> = record('Create2Reply', { path: ustring, stat })

/** Applies any create whose reply includes the Stat. */
export function applyCreate2(
  request: CreateRequest,
  transaction: Transaction,
  reply: ByteWriter,
  ttlMs?: number,
): ErrorCode {
  const node = createNode(request, transaction, ttlMs)
  if (typeof node === 'number') return node
  ustring.write(reply, node.path)
  node.writeStat(reply)
  return ERROR_CODE.OK
}

export const create: WriteOperation<CreateRequest, CreateReply> = {
  name: 'create',
  code: 1,
  kind: 'write',
  partOf: 'multi',
  request: createRequest,
  reply: record('CreateReply', { path: ustring }),
  errors: CREATE_ERRORS,
  apply(request, transaction, reply) {
    const node = createNode(request, transaction)
    if (typeof node === 'number') return node
    ustring.write(reply, node.path)
    return ERROR_CODE.OK
  },
  withinMulti: createWithinMulti,
}

/** The server side of create2. create2.ts adds the client method. */
export const createWithStat: WriteOperation<CreateRequest, Create2Reply> = {
  ...create,
  code: 15,
  reply: create2Reply,
  apply: applyCreate2,
}

/**
 * Inside a multi, ZooKeeper replies with a Stat for containers and without one for other nodes, whichever opcode was
 * sent.
 */
export function createWithinMulti({ flags }: CreateRequest): WriteOperation<CreateRequest, unknown> {
  return flags === CREATE_FLAGS.CONTAINER ? createWithStat : create
}

/** 40 bits, because ZooKeeper stores the TTL in the ephemeralOwner field. */
export const TTL_MS_MAX: number = 2 ** 40 - 1

/**
 * Limit on the ephemeral nodes of one session. They are deleted in one step, which blocks the server. ZooKeeper fails
 * at about the same number, when their paths exceed its packet limit.
 */
export const SESSION_EPHEMERALS_MAX = 20_000
/**
 * That step's cost grows with the length of the paths, and beyond `HASHED_CHARS_MAX` with the square of their number.
 */
const EPHEMERAL_PATH_CHARS_MAX = 4_096

/** The common part of all creates. Returns the node or an error code. Only createTTL passes `ttlMs`. */
function createNode(request: CreateRequest, transaction: Transaction, ttlMs = -1): Node | ErrorCode {
  const { flags } = request
  const { tree, session } = transaction
  if (!CREATABLE.includes(flags) || !isTtlFor(flags, ttlMs)) return ERROR_CODE.BAD_ARGUMENTS
  const above = parentPath(request.path)
  if (above === undefined || request.path.includes('\0')) return ERROR_CODE.BAD_ARGUMENTS
  const acl = tree.acls.resolve(request.acl, session.identities)
  if (acl === undefined) return ERROR_CODE.INVALID_ACL
  const parent = tree.get(above)
  if (parent === undefined) return ERROR_CODE.NO_NODE
  if (!parent.acl.permits(PERMISSION.CREATE, session.identities)) return ERROR_CODE.NO_AUTH
  const path = SEQUENTIAL.includes(flags) ? request.path + sequenceSuffix(parent.creates) : request.path
  if (!isValidPath(path)) return ERROR_CODE.BAD_ARGUMENTS
  if (path.length > EPHEMERAL_PATH_CHARS_MAX && EPHEMERAL.includes(flags)) return ERROR_CODE.BAD_ARGUMENTS
  if (tree.get(path) !== undefined) return ERROR_CODE.NODE_EXISTS
  if (parent.owner !== undefined) return ERROR_CODE.NO_CHILDREN_FOR_EPHEMERALS
  if (EPHEMERAL.includes(flags) && session.ephemerals.size >= SESSION_EPHEMERALS_MAX)
    return ERROR_CODE.QUOTA_EXCEEDED
  const node = tree.create(path, parent, request.data, acl, lifetimeOf(flags, ttlMs, session), transaction)
  transaction.changed(EVENT_TYPE.CREATED, node, parent)
  return node
}

const CREATABLE: readonly number[] = Object.values(CREATE_FLAGS)
const SEQUENTIAL: readonly number[] = [
  CREATE_FLAGS.PERSISTENT_SEQUENTIAL,
  CREATE_FLAGS.EPHEMERAL_SEQUENTIAL,
  CREATE_FLAGS.TTL_SEQUENTIAL,
]
const EPHEMERAL: readonly number[] = [CREATE_FLAGS.EPHEMERAL, CREATE_FLAGS.EPHEMERAL_SEQUENTIAL]

/** The two TTL flags require a TTL, and the other flags forbid one. */
function isTtlFor(flags: number, ttlMs: number): boolean {
  const isTtl = flags === CREATE_FLAGS.TTL || flags === CREATE_FLAGS.TTL_SEQUENTIAL
  return isTtl ? ttlMs > 0 && ttlMs <= TTL_MS_MAX : ttlMs < 0
}

function lifetimeOf(flags: number, ttlMs: number, owner: SessionState): Lifetime {
  if (EPHEMERAL.includes(flags)) return { owner }
  if (flags === CREATE_FLAGS.CONTAINER) return { ttlMs: 0 }
  return ttlMs > 0 ? { ttlMs } : {}
}
