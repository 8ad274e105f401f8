import type {
  ConfigId,
  ListedInstance,
  NacosInstance,
  NacosSession,
} from '../../platform/engines/nacos/index.ts'
import type { IgnoredRecord, Instance } from '../core/index.ts'

/** The format in which one framework keeps its services in Nacos. A "name" is that of a service in Nacos. */
export interface NacosLayout {
  /** The kind of port that it registers. */
  readonly protocol: 'HTTP' | 'RPC'
  /** Returns the services that have a provider. */
  services(view: NacosView): Promise<readonly string[]>
  /** Reads the instances of a service. The driver validates them, and keeps the first of each id. */
  instances(service: string, view: NacosView): Promise<readonly InstanceCopy[]>
  /** The names under which an own instance is registered. */
  namesOf(instance: Instance): readonly string[]
  /** Describes the own instances that have one name and one address. Undefined if consumers must not see them. */
  describe(name: string, own: OwnAtAddress): NacosInstance | undefined
  /** Writes the configuration entries that a consumer needs as soon as it sees the result of `describe`. Idempotent. */
  prepare?(name: string, own: OwnAtAddress, session: NacosSession): Promise<void>
}

/**
 * An instance as one connection has registered it. When a member of a cluster crashes, the others list the instances of its
 * connections for 3 more minutes, beside those that the same providers have registered again.
 */
export interface InstanceCopy extends Instance {
  /** Higher in a later state of the same id. Undefined if the layout or the record has no such counter. */
  readonly revision?: number
}

export type OwnAtAddress = readonly [Instance, ...Instance[]]

/** Read access to Nacos. In `instances`, a change of a service or an entry that was read causes a new read. */
export interface NacosView {
  /** All names in the group. Nacos does not announce a new one, so it appears at the next periodic read. */
  names(): Promise<readonly string[]>
  /** The instances that no operator has disabled. */
  instances(name: string): Promise<readonly ListedInstance[]>
  /** Undefined if the entry does not exist. */
  config(id: ConfigId): Promise<string | undefined>
  /** Counts and logs a record that cannot be used, once for each `name`, which must hold no secret. */
  ignored(name: string, record: IgnoredRecord): void
}

/** The weight that corresponds to Nacos's default of 1. */
export const NACOS_WEIGHT_UNIT = 100

/** Multiplies a weight by one of Nacos. The result is 0 only if one of them is. */
export function scaledWeight(weight: number, nacosWeight: number): number {
  const product = weight * nacosWeight
  return product === 0 ? 0 : Math.max(1, Math.round(product))
}

/** Queries that `servicesIn` has in flight at once. */
const QUERIES_MAX = 32

/**
 * Queries each name, and collects the services that `servicesOf` finds in its instances. The names alone do not tell them,
 * because other frameworks share the group, and Nacos keeps empty services.
 */
export async function servicesIn(
  view: NacosView,
  servicesOf: (listed: ListedInstance, name: string) => readonly string[],
): Promise<readonly string[]> {
  const pending = [...(await view.names())]
  const found = new Set<string>()
  const query = async (): Promise<void> => {
    for (let name = pending.pop(); name !== undefined; name = pending.pop())
      for (const listed of await view.instances(name))
        for (const service of servicesOf(listed, name)) found.add(service)
  }

  try {
    await Promise.all(Array.from({ length: QUERIES_MAX }, query))
    return [...found]
  } finally {
    // After a failure, the other loops end too.
    pending.length = 0
  }
}
