import { formatAddress, type TlsOptions } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import type { MethodDescription, SchemaDescription, ServiceDescription } from '../../../rpc/index.ts'
import { cliError } from '../cli-errors.ts'
import type { MethodRow } from '../types.ts'

/** Fetches the service description from one specific instance. */
export async function fetchDescription(
  { service, host, port, version, group }: Instance,
  timeoutMs: number,
  tls: TlsOptions | undefined,
): Promise<ServiceDescription> {
  const [{ createRpcClient, REFLECTION_SERVICE }, { openRegistry }] = await Promise.all([
    import('../../../rpc/index.ts'),
    import('../../../registry/index.ts'),
  ])
  const address = formatAddress({ host, port })
  const registry = await openRegistry(`static:${REFLECTION_SERVICE}=${address}`, { cacheFolder: false })
  const client = createRpcClient({ registry, timeoutMs, ...(tls && { tls }) })
  try {
    const all = (await client.invoke(REFLECTION_SERVICE, 'describe', [service])) as ServiceDescription[]
    const found = all.find((one) => one.version === version && one.group === group)
    // A static registry has no versions.
    if (found ?? all[0]) return (found ?? all[0])!
    throw cliError('CLI_NO_INSTANCES', `${address} does not provide ${service} ${version} in group ${group}`)
  } finally {
    await client.close()
    await registry.close()
  }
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
