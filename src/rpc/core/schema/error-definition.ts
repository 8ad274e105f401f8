import {
  checkKnownOptions,
  FenbuError,
  invalidOption,
  isStandardSchema,
  type Outcome,
  type OutputOf,
  oneOfOption,
  RestoredError,
  recogniseAcrossCopies,
  type StandardSchema,
  shown,
  wholeNumberOption,
} from '../../../platform/base/index.ts'
import { withDefinedOutcome } from '../errors/declared-outcome.ts'
import { ERROR_CODE, OUTCOMES } from '../errors/remote-failure.ts'

/**
 * A typed error made by a `defineError` definition, on the provider or the consumer. Identify it with the definition's
 * `is`, or by `code`.
 */
export class DefinedError<Code extends string = string, Data = unknown> extends FenbuError<Code> {
  static {
    recogniseAcrossCopies(DefinedError, 'DefinedError')
  }

  readonly data: Data
  readonly #definition: AnyErrorDefinition

  /** Call the definition instead. An error constructed directly declares no outcome. */
  constructor(
    definition: AnyErrorDefinition & { readonly code: Code },
    outcome: Outcome,
    message: string,
    data: Data,
    options: {
      /** The error that caused this one. */
      readonly cause?: unknown
    } = {},
  ) {
    super(definition.code, outcome, message, options)
    this.data = data
    this.#definition = definition
  }

  /** The definition that made this error. */
  get definition(): AnyErrorDefinition {
    return this.#definition
  }

  /** @internal For `withOverallOutcome`. */
  withUnknownOutcome(message: string, cause: unknown): DefinedError {
    return new DefinedError(this.#definition, 'unknown', message, this.data, { cause })
  }
}

export interface DefineErrorOptions<Schema extends StandardSchema | undefined = undefined> {
  /**
   * Outcome of the whole method when it throws this error: `not-executed` if it has had no effect. Default `unknown`.
   */
  readonly outcome?: Outcome
  /** Schema of the error's data. Both provider and consumer validate with it, so it must not change the type. */
  readonly data?: Schema
  /**
   * Status with which the HTTP endpoint, `toResponse` and NestJS's `RemoteErrorFilter` answer, from 400 to 599. By default
   * the first two answer 409 for the outcome `not-executed`, and 500 otherwise.
   */
  readonly httpStatus?: number
}

/** Options for one thrown error. */
export interface DefinedErrorOptions {
  /** Overrides the definition's outcome. */
  readonly outcome?: Outcome
  /** The cause, which is not sent to the caller. */
  readonly cause?: unknown
}

type DataArguments<Data> = undefined extends Data
  ? [data?: Data, options?: DefinedErrorOptions]
  : [data: Data, options?: DefinedErrorOptions]

/** Creates and recognizes errors of one kind: `throw OutOfStock('only 3 left', { left: 3 })`. */
export interface ErrorDefinition<Code extends string, Data> {
  /** Creates the error. Its outcome is declared, so the caller sees it. */
  (message: string, ...rest: DataArguments<Data>): DefinedError<Code, Data>
  readonly code: Code
  readonly outcome: Outcome
  readonly httpStatus?: number | undefined
  readonly schema: StandardSchema<unknown, Data> | undefined
  /** True for an error made by this definition, locally or from a provider's response, and for one with its code that a workflow has stored. */
  is(error: unknown): error is DefinedError<Code, Data>
}

/** Any definition, whatever its code and its data. */
export interface AnyErrorDefinition {
  (message: string, ...rest: never): DefinedError
  readonly code: string
  readonly outcome: Outcome
  readonly httpStatus?: number | undefined
  readonly schema: StandardSchema | undefined
  is(error: unknown): error is DefinedError
}

/** The error type of a definition. */
export type ErrorOf<Definition extends AnyErrorDefinition> = ReturnType<Definition>

/**
 * Defines an error that is sent with its code, message, data and outcome. A consumer that knows the definition receives
 * the same type. If you give the data as a type argument instead of a schema, give the code too, so that it can
 * discriminate a union: `defineError<{ left: number }, 'SHOP_OUT_OF_STOCK'>('SHOP_OUT_OF_STOCK')`. Throws
 * `OPTION_INVALID`.
 *
 * ```ts
 * import { defineError } from 'fenbu/rpc'
 * import { z } from 'zod'
 *
 * const OutOfStock = defineError('SHOP_OUT_OF_STOCK', {
 *   outcome: 'not-executed',
 *   data: z.object({ left: z.number() }),
 * })
 * const error: unknown = OutOfStock('only 3 left', { left: 3 })
 * if (OutOfStock.is(error)) console.log(error.data.left)
 * ```
 */
export function defineError<const Code extends string, Schema extends StandardSchema>(
  code: Code,
  options: DefineErrorOptions<Schema> & { readonly data: Schema },
): ErrorDefinition<Code, OutputOf<Schema>>
export function defineError<Data = undefined, const Code extends string = string>(
  code: Code,
  options?: DefineErrorOptions,
): ErrorDefinition<Code, Data>
export function defineError(
  code: string,
  options: DefineErrorOptions<StandardSchema | undefined> = {},
): ErrorDefinition<string, unknown> {
  if (typeof code !== 'string' || !ERROR_CODE.test(code))
    throw invalidOption(
      'defineError',
      'code',
      code,
      'at most 100 of A-Z, 0-9 and _, such as SHOP_OUT_OF_STOCK',
    )
  const where = `defineError(${shown(code)})`
  checkKnownOptions(where, options, ['outcome', 'data', 'httpStatus'])
  if (options.data !== undefined && !isStandardSchema(options.data))
    throw invalidOption(
      where,
      'data',
      options.data,
      'a schema that follows Standard Schema, such as one of zod',
    )
  const outcome = oneOfOption<Outcome>(where, 'outcome', options.outcome, 'unknown', OUTCOMES)
  const httpStatus =
    options.httpStatus === undefined
      ? undefined
      : wholeNumberOption(where, 'httpStatus', options.httpStatus, 500, 400, 599)
  return makeDefinition(code, outcome, options.data, httpStatus)
}

function makeDefinition(
  code: string,
  outcome: Outcome,
  schema: StandardSchema | undefined,
  httpStatus: number | undefined,
): ErrorDefinition<string, unknown> {
  const make = (message: string, data?: unknown, options: DefinedErrorOptions = {}): DefinedError => {
    const declared = oneOfOption(code, 'outcome', options.outcome, outcome, OUTCOMES)
    const cause = 'cause' in options ? { cause: options.cause } : {}
    return withDefinedOutcome(new DefinedError(definition, declared, message, data, cause))
  }
  const is = (error: unknown): error is DefinedError =>
    error instanceof DefinedError
      ? error.definition === definition
      : error instanceof RestoredError && error.code === code
  const definition: ErrorDefinition<string, unknown> = Object.freeze(
    Object.assign(make, { code, outcome, schema, httpStatus, is }),
  )
  return definition
}
