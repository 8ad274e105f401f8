import { type FenbuError, invalidOption } from '../../../platform/base/index.ts'
import { ByteWriter } from '../../../platform/bytes/index.ts'
import { type CoordinationErrorCode, replyError } from '../errors.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { MULTI_END, multiHeader } from '../wire/headers.ts'
import type { ClientMethod, MultiStep, Paths, ReadOptions, StepShape } from './client-call.ts'
import { checkSteps, READ_OPTIONS } from './client-call.ts'
import * as operations from './list.ts'
import {
  checkCount,
  type MultiPart,
  type MultiPartResult,
  partsOf,
  resultsOf,
  writeError,
  writeHeader,
} from './multi-parts.ts'
import type { AnyOperation, ReadContext, ReadOperation } from './operation.ts'

type ReadPart = ReadOperation<unknown, unknown>
type Definition = (typeof operations)[keyof typeof operations]

/** One read in a `multiRead`, discriminated by `type`. */
export type MultiReadOperation = Definition extends infer Each
  ? Each extends { readonly readStep: MultiStep<infer Step, infer _Result, infer _Request, infer _Reply> }
    ? Step
    : never
  : never

/** The result or the error of one read in a `multiRead`. */
export type MultiReadResult =
  | (Definition extends infer Each
      ? Each extends { readonly readStep: MultiStep<infer _Step, infer Result, infer _Request, infer _Reply> }
        ? Result
        : never
      : never)
  | { readonly type: 'error'; readonly error: FenbuError<CoordinationErrorCode> }

export interface MultiReadMethod {
  /**
   * Reads several nodes from one consistent state, in one request: `multiRead([{ type: 'get', path: '/a' }])`. Each
   * read succeeds or fails independently; a failed one has a result of type `error`.
   */
  multiRead(reads: readonly MultiReadOperation[], options?: ReadOptions): Promise<readonly MultiReadResult[]>
}

const all: readonly AnyOperation[] = Object.values(operations)
const readParts = new Map<number, ReadPart>()
for (const operation of all)
  if (operation.partOf === 'multiRead' && operation.kind === 'read') readParts.set(operation.code, operation)

/** Limit on the reply, because one packet can request the same large node tens of thousands of times. */
const MULTI_READ_REPLY_BYTES_MAX = 4 * 1024 * 1024
/**
 * Results are collected here, because a connection's writer would retain the memory of a rejected reply outside any
 * limit.
 */
const gathered = new ByteWriter(0)

/** Several reads of one state; each succeeds or fails by itself. Their watch flags are ignored, as in ZooKeeper. */
export const multiRead: ReadOperation<readonly MultiPart<ReadPart>[], readonly MultiPartResult[]> & {
  readonly client: ClientMethod<MultiReadMethod, readonly MultiPart<ReadPart>[], readonly MultiPartResult[]>
} = {
  name: 'multiRead',
  code: 22,
  kind: 'read',
  request: partsOf('MultiReadRequest', readParts),
  reply: resultsOf('MultiReadReply', readParts),
  errors: [ERROR_CODE.BAD_ARGUMENTS],
  read(parts, tree, context, reply) {
    const inner = contextOfParts(context)
    gathered.reset()
    for (const { operation, request } of parts) {
      const at = gathered.length
      writeHeader(gathered, operation.code, ERROR_CODE.OK)
      const error = operation.read(request, tree, inner, gathered)
      if (error !== ERROR_CODE.OK) {
        gathered.truncate(at)
        writeError(gathered, error)
      }
      // An oversized list fails the whole request. Otherwise thousands of them could each be built and then rejected.
      if (error === ERROR_CODE.BAD_ARGUMENTS || gathered.length > MULTI_READ_REPLY_BYTES_MAX)
        return ERROR_CODE.BAD_ARGUMENTS
    }
    reply.bytes(gathered.view())
    multiHeader.write(reply, MULTI_END)
    return ERROR_CODE.OK
  },
  client: {
    name: 'multiRead',
    options: READ_OPTIONS,
    call(paths, reads, options) {
      checkSteps('multiRead', reads)
      const plans = reads.map(({ type }) => planOf(type))
      return {
        what: `multiRead of ${reads.length}`,
        request: reads.map((read, at) => ({
          operation: plans[at]!,
          request: plans[at]!.readStep.request(read, paths),
        })),
        options,
        result: (results) => {
          checkCount('multiRead', results, reads)
          return results.map((result, at) => resultOf(reads[at]!, plans[at]!, result, paths))
        },
      }
    },
  },
}

/** An operation that defines a read step, with its types erased. */
type Planned = ReadPart & {
  readonly readStep: MultiStep<StepShape, { readonly type: string }, unknown, unknown>
}

const planned: ReadonlyMap<string, Planned> = new Map(
  [...readParts.values()].flatMap((operation) =>
    'readStep' in operation ? [[(operation as Planned).readStep.type, operation as Planned]] : [],
  ),
)

function planOf(type: string): Planned {
  const operation = planned.get(type)
  if (operation === undefined) throw invalidOption('multiRead', 'type', type, [...planned.keys()].join(', '))
  return operation
}

function resultOf(
  { type, path }: StepShape,
  { readStep }: Planned,
  { operation, error, reply }: MultiPartResult,
  paths: Paths,
): MultiReadResult {
  if (operation === undefined)
    return { type: 'error', error: replyError(error, `multiRead, ${type} ${path}`) }
  return { type: readStep.type, ...readStep.result(reply, paths) } as MultiReadResult
}

function contextOfParts(context: ReadContext): ReadContext {
  return {
    session: context.session,
    identities: context.identities,
    ensembleConfig: () => context.ensembleConfig?.(),
    listingBytesMax: MULTI_READ_REPLY_BYTES_MAX,
    watch: () => {},
    isWatched: () => false,
    unwatch: () => {},
    notify: () => {},
  }
}
