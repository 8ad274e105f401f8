import { FenbuError, invalidOption, type Outcome } from '../../../platform/base/index.ts'
import type { ByteWriter } from '../../../platform/bytes/index.ts'
import { type CoordinationErrorCode, errorCodeName, replyError } from '../errors.ts'
import { ERROR_CODE, type ErrorCode } from '../wire/error-code.ts'
import { MULTI_END, multiHeader } from '../wire/headers.ts'
import type { CallOptions, ClientMethod, MultiStep, Paths, StepShape } from './client-call.ts'
import { checkSteps } from './client-call.ts'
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
import type { AnyOperation, WriteOperation } from './operation.ts'

type WritePart = WriteOperation<unknown, unknown>
type Definition = (typeof operations)[keyof typeof operations]

/** One operation in a `multi`, discriminated by `type`. */
export type MultiOperation = Definition extends infer Each
  ? Each extends { readonly step: MultiStep<infer Step, infer _Result, infer _Request, infer _Reply> }
    ? Step
    : never
  : never

/** The result of one operation in a `multi`. */
export type MultiResult = Definition extends infer Each
  ? Each extends { readonly step: MultiStep<infer _Step, infer Result, infer _Request, infer _Reply> }
    ? Result
    : never
  : never

/** A multi that failed: nothing of it was applied. */
export interface MultiError extends FenbuError<CoordinationErrorCode> {
  /** Index of the operation that failed, from 0. */
  readonly index: number
}

export interface MultiMethod {
  /** Applies the operations atomically. Fails with a `MultiError` that names the failing operation. */
  multi(operations: readonly MultiOperation[], options?: CallOptions): Promise<readonly MultiResult[]>
}

const all: readonly AnyOperation[] = Object.values(operations)
const writeParts = new Map<number, WritePart>()
for (const operation of all)
  if (operation.partOf === 'multi' && operation.kind === 'write') writeParts.set(operation.code, operation)

/** Applies all operations in one transaction, or none. Each sees the effects of the earlier ones. */
export const multi: WriteOperation<readonly MultiPart<WritePart>[], readonly MultiPartResult[]> & {
  readonly client: ClientMethod<MultiMethod, readonly MultiPart<WritePart>[], readonly MultiPartResult[]>
} = {
  name: 'multi',
  code: 14,
  kind: 'write',
  request: partsOf('MultiRequest', writeParts),
  reply: resultsOf('MultiReply', writeParts),
  errors: [],
  apply(parts, transaction, reply) {
    const start = reply.length
    transaction.begin()
    for (const [index, { operation, request }] of parts.entries()) {
      const acting = operation.withinMulti?.(request) ?? operation
      writeHeader(reply, acting.code, ERROR_CODE.OK)
      const error = acting.apply(request, transaction, reply)
      if (error === ERROR_CODE.OK) continue
      transaction.rollback()
      reply.truncate(start)
      writeFailure(reply, parts.length, index, error)
      return ERROR_CODE.OK
    }
    transaction.commit()
    multiHeader.write(reply, MULTI_END)
    return ERROR_CODE.OK
  },
  client: {
    name: 'multi',
    call(paths, steps, options) {
      checkSteps('multi', steps)
      const plans = steps.map(({ type }) => planOf(type))
      return {
        what: `multi of ${steps.length}`,
        request: steps.map((step, at) => ({
          operation: (plans[at]!.step.as?.(step) as WritePart | undefined) ?? plans[at]!,
          request: plans[at]!.step.request(step, paths),
        })),
        options,
        result: (results) => stepResults(steps, plans, results, paths),
      }
    },
  },
}

/** An operation that defines a multi step, with its types erased. */
type Planned = WritePart & {
  readonly step: MultiStep<StepShape, { readonly type: string }, unknown, unknown>
}

const planned: ReadonlyMap<string, Planned> = new Map(
  [...writeParts.values()].flatMap((operation) =>
    'step' in operation ? [[(operation as Planned).step.type, operation as Planned]] : [],
  ),
)

function planOf(type: string): Planned {
  const operation = planned.get(type)
  if (operation === undefined) throw invalidOption('multi', 'type', type, [...planned.keys()].join(', '))
  return operation
}

/** The results in the order of the steps; throws the error of the one that failed. */
function stepResults(
  steps: readonly StepShape[],
  plans: readonly Planned[],
  results: readonly MultiPartResult[],
  paths: Paths,
): readonly MultiResult[] {
  checkCount('multi', results, steps)
  const failed = results.findIndex((result) => result.operation === undefined && isCause(result.error))
  if (failed >= 0) throw multiError(steps[failed]!, failed, results[failed]!.error)
  return plans.map(({ step }, at) => ({
    type: step.type,
    ...step.result(results[at]!.reply, paths),
  })) as readonly MultiResult[]
}

function isCause(error: number): boolean {
  return error !== ERROR_CODE.OK && error !== ERROR_CODE.RUNTIME_INCONSISTENCY
}

class FailedMulti extends FenbuError<CoordinationErrorCode> implements MultiError {
  readonly index: number

  constructor(code: CoordinationErrorCode, outcome: Outcome, message: string, index: number) {
    super(code, outcome, message)
    this.index = index
  }
}

function multiError({ type, path }: StepShape, index: number, error: number): MultiError {
  const { message } = replyError(error, `multi, operation ${index} (${type} ${path})`)
  return new FailedMulti(errorCodeName(error), 'not-executed', message, index)
}

function writeFailure(reply: ByteWriter, parts: number, failedIndex: number, error: ErrorCode): void {
  for (let i = 0; i < parts; i++) {
    if (i < failedIndex) writeError(reply, ERROR_CODE.OK)
    else writeError(reply, i === failedIndex ? error : ERROR_CODE.RUNTIME_INCONSISTENCY)
  }
  multiHeader.write(reply, MULTI_END)
}
