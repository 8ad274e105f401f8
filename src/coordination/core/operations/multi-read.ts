import { type FenbuError, invalidOption } from '../../../base/index.ts'
import { ByteWriter } from '../../../bytes/index.ts'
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

/** One read of the client's multiRead, by its `type`: what the table's lines say in `readStep`. */
export type MultiReadOperation = Definition extends infer Each
  ? Each extends { readonly readStep: MultiStep<infer Step, infer _Result, infer _Request, infer _Reply> }
    ? Step
    : never
  : never

/** What it answered, or why it did not. */
export type MultiReadResult =
  | (Definition extends infer Each
      ? Each extends { readonly readStep: MultiStep<infer _Step, infer Result, infer _Request, infer _Reply> }
        ? Result
        : never
      : never)
  | { readonly type: 'error'; readonly error: FenbuError<CoordinationErrorCode> }

export interface MultiReadMethod {
  /**
   * Several reads of one state of the tree, in one question: `multiRead([{ type: 'get', path: '/a' }])`. Each succeeds or
   * fails by itself, with an `error` in its place.
   */
  multiRead(reads: readonly MultiReadOperation[], options?: ReadOptions): Promise<readonly MultiReadResult[]>
}

const all: readonly AnyOperation[] = Object.values(operations)
const readParts = new Map<number, ReadPart>()
for (const operation of all)
  if (operation.partOf === 'multiRead' && operation.kind === 'read') readParts.set(operation.code, operation)

/** A packet can ask for the same large node tens of thousands of times: beyond this the request is refused. */
const MULTI_READ_REPLY_BYTES_MAX = 4 * 1024 * 1024
/** Results gather here: the writer of a connection would keep the memory of those that are refused, and no bound count it. */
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
      // A list that is too long ends it, too: each of thousands would be made before it is refused.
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

/** A line of the table that has a read step, as those see it who know it only by its type. */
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

function contextOfParts({ session, identities }: ReadContext): ReadContext {
  return {
    session,
    identities,
    listingBytesMax: MULTI_READ_REPLY_BYTES_MAX,
    watch: () => {},
    isWatched: () => false,
    unwatch: () => {},
    notify: () => {},
  }
}
