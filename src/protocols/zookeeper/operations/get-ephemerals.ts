import { ERROR_CODE } from '../wire/error-code.ts'
import { nullableString, record, ustring, vector } from '../wire/jute.ts'
import type { ClientMethod, ReadOptions } from './client-call.ts'
import { READ_OPTIONS } from './client-call.ts'
import type { ReadOperation } from './operation.ts'

/** Limit on the total length of the paths in one reply. Building it blocks the server. */
const CHARS_MAX = 16 * 2 ** 20

export interface GetEphemeralsRequest {
  /** String prefix of the paths. Null, blank or `/` selects all. */
  readonly prefix: string | null
}

export interface GetEphemeralsReply {
  readonly paths: readonly string[]
}

export interface EphemeralsMethod {
  /** Paths of the ephemeral nodes of this client's session, at `path` and below, in no order. */
  ephemerals(path: string, options?: ReadOptions): Promise<readonly string[]>
}

/** The caller's own ephemeral nodes. */
export const getEphemerals: ReadOperation<GetEphemeralsRequest, GetEphemeralsReply> & {
  readonly client: ClientMethod<EphemeralsMethod, GetEphemeralsRequest, GetEphemeralsReply>
} = {
  name: 'getEphemerals',
  code: 103,
  kind: 'read',
  request: record('GetEphemeralsRequest', { prefix: nullableString }),
  reply: record('GetEphemeralsReply', { paths: vector(ustring) }),
  errors: [ERROR_CODE.BAD_ARGUMENTS],
  read({ prefix }, _tree, { session }, reply) {
    const start = prefix === null || prefix.trim() === '' ? '/' : prefix
    const paths = [...session.ephemerals].filter((path) => path.startsWith(start))
    if (paths.reduce((chars, path) => chars + path.length, 0) > CHARS_MAX) return ERROR_CODE.BAD_ARGUMENTS
    reply.int32(paths.length)
    for (const path of paths) ustring.write(reply, path)
    return ERROR_CODE.OK
  },
  client: {
    name: 'ephemerals',
    options: READ_OPTIONS,
    call(paths, path, options) {
      const inside = paths.inside(path)
      return {
        what: `ephemerals ${path}`,
        request: { prefix: inside },
        options,
        result: (reply) =>
          reply.paths.filter((each) => isWithin(each, inside)).map((each) => paths.outside(each)),
      }
    },
  },
}

/** The server matches by string prefix, so it also returns `/ab` for `/a`. */
function isWithin(path: string, top: string): boolean {
  return path === top || path.startsWith(top === '/' ? top : `${top}/`)
}
