import { isThenable, type StandardSchema } from '../../../platform/base/index.ts'
import {
  type AnyErrorDefinition,
  CallbackSchema,
  type MethodDefinition,
  OUTCOMES,
  type ProvidedMethod,
} from '../../core/index.ts'
import { statusOf } from '../statuses.ts'
import type { JsonSchema, SchemaComponents } from './schema-components.ts'

export type DescribedMethod = Pick<
  ProvidedMethod,
  'name' | 'idempotent' | 'definition' | 'streams' | 'needsFunction'
>

/** Describes the request body and the responses of a method. `label` is `service.method`. */
export function operationOf(label: string, method: DescribedMethod, components: SchemaComponents): object {
  const { definition, idempotent } = method
  const anyError = components.add('FenbuError', errorSchema({ type: 'string' }, {}, false))
  const body = definition ? argumentsOf(label, definition, components) : { type: 'array', items: {} }

  return {
    ...(body && { requestBody: { required: true, content: asJson(body) } }),
    responses: {
      200: resultOf(label, method, anyError, components),
      ...declaredErrorsOf(definition?.errors ?? [], anyError, components),
      default: {
        description: 'The call has failed. Decide on a retry by `outcome`.',
        content: asJson(anyError),
      },
    },
    'x-idempotent': idempotent,
  }
}

/** Returns undefined for a method without arguments. */
function argumentsOf(
  label: string,
  { input = [] }: MethodDefinition,
  components: SchemaComponents,
): JsonSchema | undefined {
  const schemas = input.map((schema, at) =>
    schema instanceof CallbackSchema
      ? { type: 'null', description: 'An optional function, which HTTP cannot carry.' }
      : components.embed(`${label} argument ${at + 1}`, schema, 'input'),
  )
  const [first] = schemas
  if (first === undefined) return undefined
  // The endpoint takes a body that is not an array for the only argument, and generators have better types for an object.
  if (schemas.length === 1 && components.isObject(first)) return first

  const minItems = input.findLastIndex((schema) => validatedUndefined(schema) === undefined) + 1
  return { type: 'array', prefixItems: schemas, minItems, maxItems: schemas.length }
}

function resultOf(
  label: string,
  { definition, streams }: DescribedMethod,
  anyError: JsonSchema,
  components: SchemaComponents,
): object {
  if (definition === undefined)
    return streams ? streamOf({}, anyError) : { description: 'The result.', content: asJson({}) }

  const sent = (what: string, schema: StandardSchema): JsonSchema => {
    const described = components.embed(`${label} ${what}`, schema, 'output')
    // The endpoint writes undefined as null.
    return mayReturnUndefined(schema) ? { anyOf: [described, { type: 'null' }] } : described
  }
  const { output, stream } = definition
  if (stream !== undefined) return streamOf(sent('message', stream), anyError)
  return { description: 'The result.', content: asJson(output ? sent('result', output) : { type: 'null' }) }
}

/** OpenAPI 3.1 has no keyword for the items of a stream, so the schema of NDJSON describes one line. */
function streamOf(message: JsonSchema, anyError: JsonSchema): object {
  const line = (name: string, schema: JsonSchema): JsonSchema => ({
    type: 'object',
    properties: { [name]: schema },
    required: [name],
  })
  const lines = [
    line('message', message),
    line('end', { type: 'boolean', const: true }),
    line('error', anyError),
  ]
  return {
    description:
      'A stream. Each line of NDJSON matches the schema, and the last has `end` or `error`; empty lines are heartbeats. With `Accept: text/event-stream`, each message is the data of an event, and the last event is `end` or `failure`.',
    content: {
      'application/x-ndjson': { schema: { oneOf: lines } },
      'text/event-stream': { schema: { type: 'string' } },
    },
  }
}

/** Returns the responses by status. Errors that the method does not declare can have the same status. */
function declaredErrorsOf(
  errors: readonly AnyErrorDefinition[],
  anyError: JsonSchema,
  components: SchemaComponents,
): Record<number, object> {
  const statusOfError = ({ httpStatus, code, outcome }: AnyErrorDefinition): number =>
    httpStatus ?? statusOf(code, outcome)

  const responses: Record<number, object> = {}
  for (const status of new Set(errors.map(statusOfError))) {
    const declared = errors.filter((error) => statusOfError(error) === status)
    responses[status] = {
      description: `${declared.map(({ code }) => code).join(', ')}, or another error with this status.`,
      content: asJson({ anyOf: [...declared.map((error) => declaredError(error, components)), anyError] }),
    }
  }
  return responses
}

function declaredError({ code, schema }: AnyErrorDefinition, components: SchemaComponents): JsonSchema {
  const details = schema ? components.embed(`${code} data`, schema, 'output') : {}
  const hasDetails = schema !== undefined && validatedUndefined(schema) === undefined
  return components.add(code, errorSchema({ type: 'string', const: code }, details, hasDetails))
}

function errorSchema(code: JsonSchema, details: JsonSchema, hasDetails: boolean): JsonSchema {
  return {
    type: 'object',
    properties: {
      code,
      message: { type: 'string' },
      outcome: { type: 'string', enum: [...OUTCOMES] },
      details,
    },
    required: ['code', 'message', 'outcome', ...(hasDetails ? ['details'] : [])],
  }
}

function asJson(schema: JsonSchema): object {
  return { 'application/json': { schema } }
}

function mayReturnUndefined(schema: StandardSchema): boolean {
  const result = validatedUndefined(schema)
  return result !== undefined && result.value === undefined
}

/**
 * Returns the schema's result for undefined, unless it refuses that value. JSON Schema does not say whether a whole value is
 * optional. A schema that throws or answers asynchronously counts as one that refuses.
 */
function validatedUndefined(schema: StandardSchema): { readonly value: unknown } | undefined {
  try {
    const result = schema['~standard'].validate(undefined)
    if (!isThenable(result)) return result.issues === undefined ? result : undefined
    Promise.resolve(result).catch(() => {})
    return undefined
  } catch {
    return undefined
  }
}
