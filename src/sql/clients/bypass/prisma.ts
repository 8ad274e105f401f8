import { replaceMethod } from '../private-members.ts'
import { type ClientObserver, restoringAll, type WriteCheck, type WritingOperation } from './observer.ts'

/** The client from which all others were extended. They inherit its members. */
export interface PrismaBase {
  readonly _requestHandler: object
}

interface Extensible {
  /** Absent in an interactive transaction. */
  readonly $connect?: unknown
  $extends(extension: object): object
}

/** The argument of `_requestHandler.request`. */
interface Request {
  readonly action: string
  readonly modelName?: string
  readonly args: unknown
  readonly transaction?: { readonly kind: 'itx' | 'batch' }
}

/** The argument of a query extension. */
interface Operation {
  readonly model?: string
  readonly operation: string
  readonly args: unknown
  query(args: unknown): Promise<unknown>
}

const WRITING = /^(?:create|update|upsert|delete)/

/** Observes a client of Prisma, together with all that were extended from the same one. */
export function prismaObserver(base: PrismaBase): ClientObserver {
  return {
    target: base._requestHandler,
    start(currentCheck) {
      // An operation arrives here after the extensions, one of which may have moved it into the handler's transaction.
      const restoreRequest = replaceMethod([base._requestHandler, 'request'], (values, original) => {
        const { action, modelName, args, transaction } = values[0] as Request
        const check = transaction?.kind === 'itx' ? undefined : currentCheck()
        const refusal = check?.(statementOf(modelName, action, args))
        return refusal ? Promise.reject(refusal) : original(...values)
      })

      const { $transaction } = base as PrismaBase & { $transaction(...values: unknown[]): unknown }
      const restoreTransaction = replaceMethod([base, '$transaction'], (values, original, receiver) => {
        const client = receiver as Extensible
        const check = typeof values[0] === 'function' && client.$connect ? currentCheck() : undefined
        return check ? Reflect.apply($transaction, withCheck(client, check), values) : original(...values)
      })
      return restoringAll([restoreRequest, restoreTransaction])
    },
  }
}

function withCheck(client: Extensible, check: WriteCheck): object {
  const $allOperations = ({ model, operation, args, query }: Operation): Promise<unknown> => {
    const refusal = check(statementOf(model, operation, args))
    return refusal ? Promise.reject(refusal) : query(args)
  }
  return client.$extends({ query: { $allOperations } })
}

function statementOf(
  model: string | undefined,
  operation: string,
  args: unknown,
): WritingOperation | string | undefined {
  if (model !== undefined)
    return WRITING.test(operation) ? { writingOperation: `${model}.${operation}` } : undefined
  // The request of a raw query has `query`.
  return rawTextOf(args) ?? (args as { readonly query?: string } | null)?.query
}

/** The arguments of a raw query are `[text, ...values]`, or an `Sql` object. */
export function rawTextOf(args: unknown): string | undefined {
  const text = Array.isArray(args) ? args[0] : (args as { readonly sql?: unknown } | null)?.sql
  return typeof text === 'string' ? text : undefined
}
