import type { ListedInstance } from '../platform/engines/nacos/index.ts'
import { formatAddress } from '../platform/host/index.ts'
import {
  NACOS_WEIGHT_UNIT,
  type NacosLayout,
  SPRING_CLOUD_METADATA,
  scaledWeight,
  servicesIn,
  speaksHttp,
} from '../registry/nacos/index.ts'
import {
  instancesOf,
  type Metadata,
  metadataOf,
  type SpringInstance,
  takesCalls,
  WEIGHT_KEY,
} from './instance.ts'

/** Spring Cloud Alibaba's layout: plain instances under the application's name, which Feign looks up. */
export const springNacosLayout: NacosLayout = {
  protocol: 'HTTP',

  services: (view) => servicesIn(view, (listed, name) => (speaksHttp(listed) ? [name] : [])),

  async instances(service, view) {
    const listed = await view.instances(service)
    // A Java application that also serves Dubbo registers that port under the same name.
    const usable = listed.filter((one) => one.isHealthy && speaksHttp(one))
    return instancesOf(service, usable.map(springInstanceOf))
  },

  namesOf: ({ service }) => [service],

  describe(_name, own) {
    const instance = own.findLast(takesCalls)
    if (instance === undefined) return undefined

    // Alibaba's balancer uses the weight of Nacos, and Spring's own the one in the metadata.
    const metadata: Metadata = { ...metadataOf(instance), ...SPRING_CLOUD_METADATA }
    const weight = Number(metadata[WEIGHT_KEY] ?? NACOS_WEIGHT_UNIT) / NACOS_WEIGHT_UNIT
    return { host: instance.host, port: instance.port, weight, metadata }
  },
}

function springInstanceOf({ host, port, weight, metadata }: ListedInstance): SpringInstance {
  // The weight in the metadata counts only if Nacos has its default, and fenbu has not derived one from the other.
  const isWeighted = weight !== 1 || WEIGHT_KEY in metadata
  const exact = isWeighted && { [WEIGHT_KEY]: `${scaledWeight(NACOS_WEIGHT_UNIT, weight)}` }
  const id = formatAddress({ host, port })
  return { id, host, port, state: 'up', registeredMs: 0, metadata: { ...metadata, ...exact } }
}
