import type { Instance } from '../registry/index.ts'

/** The fields that Spring Cloud's registries have in common. */
export interface SpringInstance {
  readonly id: string
  readonly host: string
  readonly port: number
  readonly registeredMs: number
  readonly metadata: Readonly<Record<string, string>>
}

/** Spring Cloud has no groups or versions, so all instances get the defaults. The registry validates the result. */
export function instanceOf(service: string, found: SpringInstance): Instance {
  const { weight = '100', zone = '' } = found.metadata
  return { ...found, service, version: '1.0.0', group: 'default', weight: Number(weight), zone, state: 'up' }
}

/** Spring Cloud LoadBalancer reads `weight` and `zone` from the metadata. Its default weight is 1 where fenbu's is 100. */
export function metadataOf({ metadata, weight, zone }: Instance): Readonly<Record<string, string>> {
  return { ...metadata, ...(weight !== 100 && { weight: String(weight) }), ...(zone !== '' && { zone }) }
}
