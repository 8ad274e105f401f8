import { invalidOption } from '../../base/index.ts'
import type { PostgresClient } from './postgres.ts'

/** The form of a schema name that the application may give. */
const SCHEMA_NAME = /^[\p{L}\p{N}_-]{1,63}$/u

export function checkSchemaName(where: string, schema: string | undefined): string | undefined {
  if (schema !== undefined && !(typeof schema === 'string' && SCHEMA_NAME.test(schema)))
    throw invalidOption(where, 'schema (fenbu_schema)', schema, 'up to 63 letters, digits, _ and -')
  return schema
}

export function schemaParameterOf(to: string | PostgresClient): string | undefined {
  const query = typeof to === 'string' ? /\?([^#]*)/.exec(to)?.[1] : undefined
  return new URLSearchParams(query).get('fenbu_schema') ?? undefined
}
