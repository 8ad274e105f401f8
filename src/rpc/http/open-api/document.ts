import { CallbackSchema } from '../../core/index.ts'
import { type DescribedMethod, operationOf } from './operation.ts'
import { SchemaComponents } from './schema-components.ts'

/** An OpenAPI 3.1 document. It is plain JSON data, so a copy can have its own `info` or `servers`. */
export type OpenApiDocument = {
  readonly openapi: string
  readonly info: { readonly title: string; readonly version: string }
  /** One `post` operation for each method, under `/service/method`. */
  readonly paths: Record<string, { readonly post: object }>
  readonly components: { readonly schemas: Record<string, unknown>; readonly securitySchemes?: object }
  readonly security?: object[]
  /** One sentence for each schema, method or service that is not described in full. Absent if there is none. */
  readonly 'x-problems'?: string[]
}

export interface DescribedService {
  readonly name: string
  readonly group: string
  readonly version: string
  readonly methods: readonly DescribedMethod[]
}

interface DocumentOptions {
  /** `optional` if the server is not known. */
  readonly authentication: 'none' | 'optional' | 'required'
  /** The problems that the caller has found. */
  readonly problems: readonly string[]
}

/** Describes services with distinct names. */
export function documentOf(services: readonly DescribedService[], options: DocumentOptions): OpenApiDocument {
  const problems = [...options.problems]
  const components = new SchemaComponents((problem) => problems.push(problem))
  const paths: OpenApiDocument['paths'] = {}
  const operationIds = new Set<string>()

  for (const service of services) {
    if (service.methods.some(({ definition }) => definition === undefined))
      problems.push(`${service.name} has no schemas: provide it with a definition of defineService()`)

    for (const method of service.methods) {
      const label = `${service.name}.${method.name}`
      if (needsFunction(method)) {
        problems.push(`${label} is left out: it takes a function, which HTTP cannot carry`)
        continue
      }

      // Both names may contain dots.
      let operationId = label
      while (operationIds.has(operationId)) operationId += '_'
      operationIds.add(operationId)

      const path = `/${encodeURIComponent(service.name)}/${encodeURIComponent(method.name)}`
      const operation = operationOf(label, method, components)
      paths[path] = {
        post: { operationId, tags: [service.name], parameters: headersOf(service), ...operation },
      }
    }
  }

  const { authentication } = options
  const hasToken = authentication !== 'none'
  return {
    openapi: '3.1.0',
    info: {
      title: services.map(({ name }) => name).join(', ') || 'no services',
      version: [...new Set(services.map(({ version }) => version))].join(', ') || '0.0.0',
    },
    paths,
    components: {
      schemas: components.schemas,
      ...(hasToken && { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } }),
    },
    ...(hasToken && { security: authentication === 'required' ? [{ token: [] }] : [{ token: [] }, {}] }),
    ...(problems.length > 0 && { 'x-problems': [...new Set(problems)] }),
  }
}

function needsFunction({ needsFunction, definition }: DescribedMethod): boolean {
  const isRequired = (schema: unknown): boolean => schema instanceof CallbackSchema && !schema.optional
  return needsFunction === true || (definition?.input?.some(isRequired) ?? false)
}

function headersOf({ group, version }: DescribedService): object[] {
  const header = (name: string, description: string, schema: object, required = false): object => ({
    name,
    in: 'header',
    description,
    required,
    schema,
  })
  return [
    header('Timeout-Ms', 'Deadline of the call, in ms.', { type: 'integer', minimum: 1 }),
    header('Idempotency-Key', 'Identifies the repeats of one request.', { type: 'string' }),
    header(
      'Service-Version',
      `Version range, such as ^${version}. Without it, a server with several major versions chooses the lowest.`,
      { type: 'string' },
    ),
    header('Service-Group', 'Group of the service.', { type: 'string', default: group }, group !== 'default'),
  ]
}
