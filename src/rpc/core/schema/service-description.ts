import type { StandardSchema } from '../../../platform/base/index.ts'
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
  readonly jsonSchema?: Readonly<
    Record<'input' | 'output', (options: { readonly target: string }) => unknown>
  >
}

function describeSchema(schema: StandardSchema, side: 'input' | 'output'): SchemaDescription {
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
  try {
    const jsonSchema = standard.jsonSchema?.[side]({ target: 'draft-2020-12' })
    return jsonSchema === undefined ? { vendor } : { vendor, jsonSchema }
  } catch {
    // The schema has a transform, or a type that JSON lacks.
    return { vendor }
  }
}
