import {
  checkKnownOptions,
  FenbuError,
  invalidOption,
  isStandardSchema,
  type Outcome,
  type OutputOf,
  oneOfOption,
  type StandardSchema,
  shown,
} from '../../../base/index.ts'
import { declareOutcome } from '../errors/declared-outcome.ts'
import { ERROR_CODE, OUTCOMES } from '../errors/remote-failure.ts'

/** An error with a type of its own, on both sides: made by its definition, told apart by it or by `code`. */
export class DefinedError<Code extends string = string, Data = unknown> extends FenbuError<Code> {
  readonly data: Data
  readonly #definition: AnyErrorDefinition

  /** Definitions make them; one made by hand declares no outcome. */
  constructor(
    definition: AnyErrorDefinition & { readonly code: Code },
    outcome: Outcome,
    message: string,
    data: Data,
    options: { readonly cause?: unknown } = {},
  ) {
    super(definition.code, outcome, message, options)
    this.data = data
    this.#definition = definition
  }

  /** What made it. */
  get definition(): AnyErrorDefinition {
    return this.#definition
  }
}

export interface DefineErrorOptions<Schema extends StandardSchema | undefined = undefined> {
  /**
   * What a caller may conclude of the whole method when it throws this: `not-executed` if it did nothing. Default
   * `unknown`.
   */
  readonly outcome?: Outcome
  /** Of the data, which it checks at the provider and again at the consumer, and must not turn into another type. */
  readonly data?: Schema
}

/** Of one error that is thrown. */
export interface DefinedErrorOptions {
  /** Where the thrower knows more than the definition. */
  readonly outcome?: Outcome
  /** Stays in this process. */
  readonly cause?: unknown
}

type DataArguments<Data> = undefined extends Data
  ? [data?: Data, options?: DefinedErrorOptions]
  : [data: Data, options?: DefinedErrorOptions]

/** Makes errors of one kind, and tells them apart: `throw OutOfStock('only 3 left', { left: 3 })`. */
export interface ErrorDefinition<Code extends string, Data> {
  /** The error, to be thrown. A handler that throws it declares its outcome. */
  (message: string, ...rest: DataArguments<Data>): DefinedError<Code, Data>
  readonly code: Code
  readonly outcome: Outcome
  readonly schema: StandardSchema<unknown, Data> | undefined
  /** True for what this definition made, here or from the answer of a provider. */
  is(error: unknown): error is DefinedError<Code, Data>
}

/** Any definition, whatever its code and its data. */
export interface AnyErrorDefinition {
  (message: string, ...rest: never): DefinedError
  readonly code: string
  readonly outcome: Outcome
  readonly schema: StandardSchema | undefined
  is(error: unknown): error is DefinedError
}

/** What a definition makes. */
export type ErrorOf<Definition extends AnyErrorDefinition> = ReturnType<Definition>

/**
 * Defines an error that crosses with its code, message, data and outcome, and that a consumer that knows the
 * definition gets as the same type. With the type of the data alone, give the code as a type too where a union is
 * told apart by it: `defineError<{ left: number }, 'SHOP_OUT_OF_STOCK'>('SHOP_OUT_OF_STOCK')`. Throws `OPTION_INVALID`.
 *
 * ```ts
 * import { defineError } from 'fenbu/rpc'
 * import { z } from 'zod'
 *
 * const OutOfStock = defineError('SHOP_OUT_OF_STOCK', { outcome: 'not-executed', data: z.object({ left: z.number() }) })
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
  checkKnownOptions(where, options, ['outcome', 'data'])
  if (options.data !== undefined && !isStandardSchema(options.data))
    throw invalidOption(
      where,
      'data',
      options.data,
      'a schema that follows Standard Schema, such as one of zod',
    )
  const outcome = oneOfOption<Outcome>(where, 'outcome', options.outcome, 'unknown', OUTCOMES)
  return makeDefinition(code, outcome, options.data)
}

function makeDefinition(
  code: string,
  outcome: Outcome,
  schema: StandardSchema | undefined,
): ErrorDefinition<string, unknown> {
  const make = (message: string, data?: unknown, options: DefinedErrorOptions = {}): DefinedError => {
    const declared = oneOfOption(code, 'outcome', options.outcome, outcome, OUTCOMES)
    const cause = 'cause' in options ? { cause: options.cause } : {}
    return declareOutcome(new DefinedError(definition, declared, message, data, cause), declared)
  }
  const is = (error: unknown): error is DefinedError =>
    error instanceof DefinedError && error.definition === definition
  const definition: ErrorDefinition<string, unknown> = Object.freeze(
    Object.assign(make, { code, outcome, schema, is }),
  )
  return definition
}
