import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  isStandardSchema,
  recogniseAcrossCopies,
  type SchemaResult,
  type StandardSchema,
} from '../../../platform/base/index.ts'
import type { ImplementationOf, ServiceOf } from './method-definition.ts'

/** The schemas of a function that callers pass to a method. */
export interface CallbackDefinition {
  /** One schema for each argument that the handler passes to the function. Default none. */
  readonly input?: readonly StandardSchema[]
  /** Schema of the return value. Without it the handler receives undefined. */
  readonly output?: StandardSchema
  /** True if callers may omit the function. Default false. */
  readonly optional?: boolean
}

/** The caller implements the function, and the handler calls it like a remote method. */
type FunctionSchema<Definition extends CallbackDefinition> = StandardSchema<
  PassedFunction<Definition> | NothingIf<Definition>,
  ServiceOf<{ readonly it: Definition }>['it'] | NothingIf<Definition>
>

type PassedFunction<
  Definition extends CallbackDefinition,
  Implementation extends (...args: never) => unknown = ImplementationOf<{ readonly it: Definition }>['it'],
> = 'output' extends keyof Definition ? Implementation : (...args: Parameters<Implementation>) => unknown

type NothingIf<Definition extends CallbackDefinition> = Definition extends { readonly optional: true }
  ? undefined
  : never

/**
 * Declares a function argument among the `input` schemas of a defined service. The provider validates the arguments
 * that the handler passes to the function and the value that it returns. On a mismatch the handler gets
 * `RPC_CALLBACK_INVALID`.
 *
 * ```ts
 * const prices = defineService('price', {
 *   methods: {
 *     watch: {
 *       input: [
 *         z.string(),
 *         callback({ input: [z.number()], output: z.boolean() }),
 *       ],
 *     },
 *   },
 * })
 * await app.service(prices).watch('HHKB键盘', (price) => price > 1_500)
 * ```
 */
export function callback<const Definition extends CallbackDefinition>(
  definition: Definition,
): FunctionSchema<Definition> {
  return new CallbackSchema(definition) as unknown as FunctionSchema<Definition>
}

/** Validates only that the value is a function. `checkedFunction` validates its arguments and result. */
export class CallbackSchema implements StandardSchema {
  static {
    recogniseAcrossCopies(CallbackSchema, 'CallbackSchema')
  }

  readonly input: readonly StandardSchema[]
  readonly output: StandardSchema | undefined
  readonly optional: boolean
  readonly '~standard': StandardSchema['~standard'] = {
    version: 1,
    vendor: 'fenbu',
    validate: (value) => this.#validate(value),
  }

  constructor(definition: CallbackDefinition) {
    checkKnownOptions('callback', definition, ['input', 'output', 'optional'])
    const { input = [], output, optional } = definition
    if (!Array.isArray(input) || !input.every(isValueSchema))
      throw invalidOption('callback', 'input', input, 'an array, one schema for each argument')
    if (output !== undefined && !isValueSchema(output))
      throw invalidOption('callback', 'output', output, 'a schema of a value')
    this.input = input
    this.output = output
    this.optional = booleanOption('callback', 'optional', optional, false)
  }

  #validate(value: unknown): SchemaResult<unknown> {
    if (typeof value === 'function') return { value }
    if (this.optional && (value === undefined || value === null)) return { value: undefined }
    return { issues: [{ message: 'Expected a function' }] }
  }
}

/** False for `callback()`: neither a result nor a callback's argument can be a function. */
export function isValueSchema(schema: unknown): schema is StandardSchema {
  return isStandardSchema(schema) && !(schema instanceof CallbackSchema)
}
