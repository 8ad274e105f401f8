import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  isStandardSchema,
  type SchemaResult,
  type StandardSchema,
} from '../../../base/index.ts'
import type { ImplementationOf, ServiceOf } from './method-definition.ts'

/** A function that the callers of a method pass, as schemas define it. */
export interface CallbackDefinition {
  /** A schema for each argument that the handler gives it. Default none. */
  readonly input?: readonly StandardSchema[]
  /** Of what the function returns. Without it the handler gets nothing, whatever that is. */
  readonly output?: StandardSchema
  /** Calls may come without it. Default false. */
  readonly optional?: boolean
}

/** For the caller it is a method that he implements; for the handler one that he calls. */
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
 * Stands among the schemas of `input` where callers of a defined service pass a function. What the handler gives it and
 * what it returns are checked at the provider, like arguments and answers; what does not fit is `RPC_CALLBACK_INVALID`
 * for the handler.
 *
 * ```ts
 * const prices = defineService('price', {
 *   methods: { watch: { input: [z.string(), callback({ input: [z.number()], output: z.boolean() })] } },
 * })
 * await app.service(prices).watch('HHKB键盘', (price) => price > 1_500)
 * ```
 */
export function callback<const Definition extends CallbackDefinition>(
  definition: Definition,
): FunctionSchema<Definition> {
  return new CallbackSchema(definition) as unknown as FunctionSchema<Definition>
}

/** Checks that there is a function; whoever has it checks what goes through it. */
export class CallbackSchema implements StandardSchema {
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

/** A function cannot bring another one, nor can an answer. */
export function isValueSchema(schema: unknown): schema is StandardSchema {
  return isStandardSchema(schema) && !(schema instanceof CallbackSchema)
}
