import type { InputOf, OutputOf, StandardSchema } from '../../../platform/base/index.ts'
import type { AnyErrorDefinition, ErrorOf } from './error-definition.ts'

/** One method of a service that is defined by schemas. */
export interface MethodDefinition {
  /** A schema for each argument, in order. Default none: the method takes no argument. */
  readonly input?: readonly StandardSchema[]
  /** Schema of the result. Without it the caller receives undefined, whatever the implementation returns. */
  readonly output?: StandardSchema
  /** Schema of each message of a streaming method. Excludes `output`. */
  readonly stream?: StandardSchema
  /** Errors that callers receive as typed errors with their data. Others arrive as `RemoteError`. */
  readonly errors?: readonly AnyErrorDefinition[]
  /** True if the method is safe to run twice, so that callers may retry it. Default false. */
  readonly idempotent?: boolean
}

export type MethodDefinitions = Readonly<Record<string, MethodDefinition>>

/** The caller's view of a service: arguments have the schemas' input types, and results their output types. */
export type ServiceOf<Methods extends MethodDefinitions> = {
  readonly [Name in keyof Methods]: (
    ...args: CallArguments<Inputs<Methods[Name]>>
  ) => CallAnswer<Methods[Name]>
}

/** The implementation's view of a service: arguments have the schemas' output types, and results their input types. */
export type ImplementationOf<Methods extends MethodDefinitions> = {
  readonly [Name in keyof Methods]: (
    ...args: HandlerArguments<Inputs<Methods[Name]>>
  ) => HandlerAnswer<Methods[Name]>
}

/** The union of the errors that a method declares, discriminated by `code`. */
export type ErrorsOf<Method extends MethodDefinition> = Method extends {
  readonly errors: readonly (infer Definition extends AnyErrorDefinition)[]
}
  ? ErrorOf<Definition>
  : never

// Members are looked up by key, not inferred: a service may have hundreds of methods, and every inference would compare
// whole schemas.
type Inputs<Method extends MethodDefinition> = 'input' extends keyof Method
  ? NonNullable<Method['input']>
  : readonly []

type Taken<Schema> = Schema extends StandardSchema ? InputOf<Schema> : never

type Given<Schema> = Schema extends StandardSchema ? OutputOf<Schema> : never

/** Trailing arguments that accept undefined are optional. */
type CallArguments<Schemas extends readonly StandardSchema[]> = Schemas extends readonly [
  ...infer Before extends readonly StandardSchema[],
  infer Last extends StandardSchema,
]
  ? undefined extends InputOf<Last>
    ? [...CallArguments<Before>, InputOf<Last>?]
    : { -readonly [At in keyof Schemas]: InputOf<Schemas[At]> }
  : []

type HandlerArguments<Schemas extends readonly StandardSchema[]> = {
  -readonly [At in keyof Schemas]: OutputOf<Schemas[At]>
}

type CallAnswer<Method extends MethodDefinition> = 'stream' extends keyof Method
  ? AsyncIterable<Given<Method['stream']>>
  : Promise<'output' extends keyof Method ? Given<Method['output']> : void>

type HandlerAnswer<Method extends MethodDefinition> = 'stream' extends keyof Method
  ? AsyncIterable<Taken<Method['stream']>>
  : 'output' extends keyof Method
    ? Taken<Method['output']> | Promise<Taken<Method['output']>>
    : void | Promise<void>
