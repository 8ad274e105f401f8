import type { StandardSchema } from '../../../base/index.ts'
import type { ProvidedMethod, ProvidedService } from '../services/service-table.ts'
import { CallbackSchema } from './callback-schema.ts'

/** What a method answers with; `unknown` where neither a definition nor a generator says it: the handler decides at each call. */
export type MethodKind = 'value' | 'stream' | 'unknown'

export interface MethodDescription {
  readonly name: string
  readonly idempotent: boolean
  readonly kind: MethodKind
  /** Of the schemas, where the service has a definition. */
  readonly input?: readonly SchemaDescription[]
  readonly output?: SchemaDescription
  readonly errors?: readonly string[]
}

/** The library that checks a value, and the JSON Schema where it can tell one. */
export interface SchemaDescription {
  readonly vendor: string
  readonly jsonSchema?: unknown
  /** Where the caller passes a function: what that is given, and what it returns. */
  readonly callback?: { readonly input: readonly SchemaDescription[]; readonly output?: SchemaDescription }
}

export interface ServiceDescription {
  readonly service: string
  readonly group: string
  readonly version: string
  readonly methods: readonly MethodDescription[]
}

/** What a provider says of a service to those who ask: names and shapes, nothing of its implementation. */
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

/** Standard JSON Schema: schemas of some libraries can say themselves what they take. */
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
    // A transformation, or a type that JSON has not.
    return { vendor }
  }
}
