import { invalidOption } from '../../../platform/base/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import type { AnyServiceDefinition } from '../../core/index.ts'
import { type DescribedService, documentOf, type OpenApiDocument } from './document.ts'

/**
 * Returns the OpenAPI 3.1 document with which the HTTP endpoint serves one service of `defineService`, or several. Whatever it
 * cannot describe is listed in `x-problems`, and causes a warning. Throws `OPTION_INVALID`.
 *
 * ```ts
 * import { defineService, openApi } from 'fenbu/rpc'
 * import { z } from 'zod'
 *
 * const prices = defineService('price', {
 *   methods: { get: { input: [z.string()], output: z.number() } },
 * })
 * console.log(Object.keys(openApi([prices]).paths))
 * ```
 */
export function openApi(
  definitions: AnyServiceDefinition | readonly AnyServiceDefinition[],
): OpenApiDocument {
  const services = [definitions].flat().map(described)
  const repeated = services.find(({ name }, at) => services.findIndex((other) => other.name === name) < at)
  if (repeated !== undefined)
    throw invalidOption('openApi', 'definitions', repeated.name, 'one version of each service; there are two')

  const document = documentOf(services, { authentication: 'optional', problems: [] })
  const problems = document['x-problems']
  if (problems !== undefined)
    warn(`the OpenAPI document is incomplete: ${problems.join('; ')}`, { type: 'FenbuOpenApi' })
  return document
}

function described(definition: AnyServiceDefinition): DescribedService {
  if (typeof definition?.name !== 'string' || typeof definition.methods !== 'object' || !definition.methods)
    throw invalidOption('openApi', 'definitions', definition, 'definitions that defineService() made')

  const methods = Object.entries(definition.methods).map(([name, method]) => ({
    name,
    idempotent: method.idempotent === true,
    definition: method,
  }))
  return { name: definition.name, group: 'default', version: definition.version, methods }
}
