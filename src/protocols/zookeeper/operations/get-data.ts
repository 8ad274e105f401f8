import { CONFIG_PATH } from '../tree/tree.ts'
import { PERMISSION } from '../wire/acl.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { buffer } from '../wire/jute.ts'
import { STAT_BYTES, STAT_OFFSET, type Stat } from '../wire/stat.ts'
import {
  type ClientMethod,
  type MultiStep,
  NO_DATA,
  WATCH_OPTIONS,
  type WatchOptions,
  watchOf,
} from './client-call.ts'
import type { ReadOperation } from './operation.ts'
import { type DataReply, dataReply, type PathWatchRequest, pathWatchRequest } from './requests.ts'

export interface GetMethod {
  /** The data of a node. Fails with `COORDINATION_NO_NODE`, and then sets no watch. */
  get(path: string, options?: WatchOptions): Promise<{ data: Uint8Array; stat: Stat }>
}

export interface GetStep {
  readonly type: 'get'
  readonly path: string
}

export interface GetStepResult {
  readonly type: 'get'
  readonly data: Uint8Array
  readonly stat: Stat
}

export const getData: ReadOperation<PathWatchRequest, DataReply> & {
  readonly client: ClientMethod<GetMethod, PathWatchRequest, DataReply>
  readonly readStep: MultiStep<GetStep, GetStepResult, PathWatchRequest, DataReply>
} = {
  name: 'getData',
  code: 4,
  kind: 'read',
  partOf: 'multiRead',
  request: pathWatchRequest,
  reply: dataReply,
  errors: [ERROR_CODE.NO_NODE, ERROR_CODE.NO_AUTH],
  read({ path, watch }, tree, context, reply) {
    const node = tree.get(path)
    if (node === undefined) return ERROR_CODE.NO_NODE
    if (!node.acl.permits(PERMISSION.READ, context.identities)) return ERROR_CODE.NO_AUTH
    if (watch) context.watch('data', path)
    const config = path === CONFIG_PATH ? context.ensembleConfig?.() : undefined
    if (config === undefined) node.writeImage(reply)
    else {
      buffer.write(reply, config)
      node.writeStat(reply)
      reply.setInt32At(reply.length - STAT_BYTES + STAT_OFFSET.DATA_LENGTH, config.length)
    }
    return ERROR_CODE.OK
  },
  client: {
    name: 'get',
    options: WATCH_OPTIONS,
    call(paths, path, options) {
      const inside = paths.inside(path)
      const watch = watchOf('data', inside, options)
      return {
        what: `get ${path}`,
        request: { path: inside, watch: watch !== undefined },
        options,
        watch,
        result: dataOf,
      }
    },
  },
  readStep: {
    type: 'get',
    request: ({ path }, paths) => ({ path: paths.inside(path), watch: false }),
    result: dataOf,
  },
}

/** Copies the data, which shares the connection's read buffer. */
function dataOf({ data, stat }: DataReply): { data: Uint8Array; stat: Stat } {
  return { data: data === null ? NO_DATA : new Uint8Array(data), stat }
}
