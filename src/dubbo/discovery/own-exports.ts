import { createHash } from 'node:crypto'
import type { Instance } from '../../registry/index.ts'
import { paramsOf } from './provider-url.ts'

/** Dubbo's `MetadataInfo.ServiceInfo`. */
interface ServiceInfo {
  readonly name: string
  readonly group: string | undefined
  readonly version: string | undefined
  readonly protocol: string
  readonly path: string
  readonly port: number
  readonly params: Readonly<Record<string, string>>
}

/** The `services` of the `MetadataInfo` of the own instances at one address. */
export function exportedServices(app: string, instances: readonly Instance[]): Record<string, ServiceInfo> {
  return Object.fromEntries(
    instances.map((instance) => {
      const params = paramsOf(instance, app)
      const { group, version } = params
      const { service: name, port } = instance
      const key = `${group ? `${group}/` : ''}${name}${version ? `:${version}` : ''}:tri`
      return [key, { name, group, version, protocol: 'tri', path: name, port, params }]
    }),
  )
}

/** A revision has the length of Dubbo's own, which is an MD5. */
export function revisionOf(content: unknown): string {
  return createHash('sha256').update(JSON.stringify(content)).digest('hex').slice(0, 32)
}
