import { invalidOption } from '../../../platform/base/index.ts'
import type { PostgresClient } from '../../../platform/engines/index.ts'
import { SCHEMA_NAME } from './lock-tables.ts'

export function checkSchemaName(schema: string | undefined): string | undefined {
  if (schema !== undefined && !(typeof schema === 'string' && SCHEMA_NAME.test(schema)))
    throw invalidOption('lock', 'schema (fenbu_schema)', schema, 'up to 63 letters, digits, _ and -')
  return schema
}

export function schemaParameterOf(to: string | PostgresClient): string | undefined {
  const query = typeof to === 'string' ? /\?([^#]*)/.exec(to)?.[1] : undefined
  return new URLSearchParams(query).get('fenbu_schema') ?? undefined
}
