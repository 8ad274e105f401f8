// Spring Cloud LoadBalancer reads `weight` and `zone` from the metadata. Its weights are positive integers with the default
// 1, so its 1 is fenbu's 100.
import { WEIGHT_MAX } from '../registry/core/index.ts'
import type { Instance } from '../registry/index.ts'

export type Metadata = Readonly<Record<string, string>>

/** The metadata key of the exact weight on fenbu's scale. */
export const WEIGHT_KEY = 'fenbu-weight'
const WEIGHT_UNIT = 100
const JAVA_INT_MAX = 2 ** 31 - 1

/** The fields that Spring Cloud's registries have in common. */
export type SpringInstance = Pick<Instance, 'id' | 'host' | 'port' | 'state' | 'registeredMs' | 'metadata'>

/**
 * Converts the instances of one service. Spring Cloud has no groups or versions, so all get the defaults. If a weight
 * exceeds fenbu's range, all are scaled down. The registry validates the result.
 */
export function instancesOf(service: string, found: readonly SpringInstance[]): Instance[] {
  const weights = found.map(weightOf)
  const scale = WEIGHT_MAX / weights.reduce((most, weight) => Math.max(most, weight), WEIGHT_MAX)
  return found.map(({ metadata: { [WEIGHT_KEY]: _weight, ...metadata }, ...fields }, at) => ({
    ...fields,
    service,
    version: '1.0.0',
    group: 'default',
    weight: weights[at] === 0 ? 0 : Math.max(1, Math.round(weights[at]! * scale)),
    zone: metadata['zone'] ?? '',
    metadata,
  }))
}

/** The metadata of an own instance. A `weight` that the caller has put there counts unless the instance has a weight. */
export function metadataOf({ metadata, weight, zone }: Instance): Metadata {
  const { weight: given, [WEIGHT_KEY]: _, ...others } = metadata
  const fields = { ...others, ...(zone !== '' && { zone }) }
  if (weight === WEIGHT_UNIT)
    return given === undefined ? fields : { ...fields, weight: given, [WEIGHT_KEY]: `${fromSpring(given)}` }
  const forSpring = Math.max(1, Math.round(weight / WEIGHT_UNIT))
  return { ...fields, weight: `${forSpring}`, [WEIGHT_KEY]: `${weight}` }
}

/** Spring Cloud reads a weight of 0 as 1, so such an instance must be hidden from it like a draining one. */
export function takesCalls({ state, weight }: Instance): boolean {
  return state === 'up' && weight > 0
}

function weightOf({ metadata }: SpringInstance): number {
  const exact = metadata[WEIGHT_KEY] ?? ''
  return /^\d{1,12}$/.test(exact) ? Number(exact) : fromSpring(metadata['weight'])
}

/** As in `WeightedServiceInstanceListSupplier`, anything but a positive Java `int` counts as 1. */
function fromSpring(text = ''): number {
  const weight = /^\+?\d+$/.test(text) ? Number(text) : 0
  return WEIGHT_UNIT * (weight > 0 && weight <= JAVA_INT_MAX ? weight : 1)
}
