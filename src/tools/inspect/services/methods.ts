import { formatAddress } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import type { MethodDescription, SchemaDescription, ServiceDescription } from '../../../rpc/index.ts'
import { cliError } from '../cli-errors.ts'
import type { MethodRow } from '../types.ts'
import { type ProviderAccess, withBuiltInService } from './provider-access.ts'

/** Fetches the service description from one specific instance. */
export async function fetchDescription(
  instance: Instance,
  access: ProviderAccess,
): Promise<ServiceDescription> {
  const { service, version, group } = instance
  const { REFLECTION_SERVICE } = await import('../../../rpc/index.ts')
  const all = (await withBuiltInService(REFLECTION_SERVICE, instance, access, async (client) =>
    client.invoke(REFLECTION_SERVICE, 'describe', [service]),
  )) as readonly ServiceDescription[]

  // A static registry has no versions.
  const found = all.find((one) => one.version === version && one.group === group) ?? all[0]
  if (found !== undefined) return found
  throw cliError(
    'CLI_NO_INSTANCES',
    `${formatAddress(instance)} does not provide ${service} ${version} in group ${group}`,
  )
}

export function methodRow({ name, kind, idempotent, input, output, errors }: MethodDescription): MethodRow {
  return {
    name,
    kind,
    idempotent,
    ...(input && { input: input.map(shape) }),
    ...(output && { output: shape(output) }),
    ...(errors && { errors }),
  }
}

/** Summarises a schema for a table cell. */
function shape({ vendor, jsonSchema, callback }: SchemaDescription): string {
  if (callback !== undefined) {
    const { input, output } = callback
    return `(${input.map(shape).join(', ')}) => ${output === undefined ? 'nothing' : shape(output)}`
  }
  const schema = jsonSchema as { type?: unknown; title?: unknown; properties?: object } | undefined
  if (typeof schema?.title === 'string') return schema.title
  if (schema?.properties) return `{ ${Object.keys(schema.properties).join(', ')} }`
  return typeof schema?.type === 'string' ? schema.type : vendor
}
