import { errorMessage, type StandardSchema } from '../../../platform/base/index.ts'
import type { ProvidedMethod, ProvidedService } from '../services/service-table.ts'
import { CallbackSchema } from './callback-schema.ts'

/**
 * The result kind of a method. `unknown` if it has no definition and is not an async generator: the handler then
 * decides on each call.
 */
export type MethodKind = 'value' | 'stream' | 'unknown'

export interface MethodDescription {
  readonly name: string
  readonly idempotent: boolean
  readonly kind: MethodKind
  /** Argument schemas. Like `output` and `errors`, present only for a defined service. */
  readonly input?: readonly SchemaDescription[]
  readonly output?: SchemaDescription
  readonly errors?: readonly string[]
}

/** The name of the schema library, and the JSON Schema if the library can produce one. */
export interface SchemaDescription {
  readonly vendor: string
  readonly jsonSchema?: unknown
  /** The reason why `jsonSchema` is missing, or allows any value in some of its parts. */
  readonly problem?: string
  /** For a function argument: the schemas of its arguments and result. */
  readonly callback?: { readonly input: readonly SchemaDescription[]; readonly output?: SchemaDescription }
}

export interface ServiceDescription {
  readonly service: string
  readonly group: string
  readonly version: string
  readonly methods: readonly MethodDescription[]
}

/** Describes a service for reflection: names and schemas, and nothing of the implementation. */
export function describeService({ service, group, version, methods }: ProvidedService): ServiceDescription {
  return { service, group, version, methods: [...methods.values()].map(describeMethod) }
}

function describeMethod({ name, idempotent, definition, streams }: ProvidedMethod): MethodDescription {
  if (definition === undefined) return { name, idempotent, kind: streams ? 'stream' : 'unknown' }
  const { input = [], output, stream, errors = [] } = definition
  const answer = stream ?? output
  return {
    name,
    idempotent,
    kind: stream === undefined ? 'value' : 'stream',
    input: input.map((schema) => describeSchema(schema, 'input')),
    ...(answer !== undefined && { output: describeSchema(answer, 'output') }),
    ...(errors.length > 0 && { errors: errors.map(({ code }) => code) }),
  }
}

/** Standard JSON Schema, which some schema libraries implement. */
interface SelfDescribing {
  readonly jsonSchema?: Readonly<Record<SchemaSide, JsonSchemaConverter>>
}

type JsonSchemaConverter = (options: { readonly target: string; readonly libraryOptions?: object }) => unknown

/** The values that a schema accepts, or those that it returns. */
export type SchemaSide = 'input' | 'output'

const TARGET = 'draft-2020-12'

/** Describes a schema as far as its library can. Never throws for a schema that JSON Schema cannot express. */
export function describeSchema(schema: StandardSchema, side: SchemaSide): SchemaDescription {
  const standard = schema['~standard'] as StandardSchema['~standard'] & SelfDescribing
  const vendor = String(standard.vendor)
  if (schema instanceof CallbackSchema) {
    const { input, output } = schema
    const given = input.map((one) => describeSchema(one, 'output'))
    return {
      vendor,
      callback: { input: given, ...(output && { output: describeSchema(output, 'input') }) },
    }
  }

  const converters = standard.jsonSchema
  if (converters === undefined)
    return { vendor, problem: `this schema of ${vendor} does not implement Standard JSON Schema` }
  try {
    return { vendor, jsonSchema: converters[side]({ target: TARGET }) }
  } catch (error) {
    // The schema has a transform, or a type that JSON lacks.
    const rest = vendor === 'zod' ? describableParts((options) => converters[side](options)) : {}
    return { vendor, ...rest, problem: errorMessage(error) }
  }
}

/** With this option, zod puts `{}` in the place of each part that it cannot describe. */
function describableParts(convert: JsonSchemaConverter): { readonly jsonSchema?: unknown } {
  try {
    return { jsonSchema: convert({ target: TARGET, libraryOptions: { unrepresentable: 'any' } }) }
  } catch {
    // The caller reports the first error.
    return {}
  }
}
