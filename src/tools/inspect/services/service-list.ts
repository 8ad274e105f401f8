import { isFenbuError } from '../../../platform/base/index.ts'
import { formatAddress } from '../../../platform/host/index.ts'
import type { Instance, Registry } from '../../../registry/index.ts'
import { byName, pageOf } from '../paging.ts'
import type { InstanceRow, ListQuery, ServiceDetail, ServiceRow } from '../types.ts'
import { shortText, withoutSecrets } from '../values.ts'
import { instancesOf } from './instances.ts'
import { fetchDescription, methodRow } from './methods.ts'
import type { ProviderAccess } from './provider-access.ts'

/** Time for which a service stays in the list after its last instance was seen, in ms. */
const REMEMBERED_MS = 3_600_000
/** Errors of an instance that answers, but does not describe itself to this caller. */
const ANSWERS = ['RPC_NO_SUCH_SERVICE', 'RPC_UNAUTHENTICATED', 'RPC_UNAUTHORIZED']

/** Lists the services. A registry forgets a service with its last provider, so this list remembers the names. */
export class ServiceList {
  readonly #seenMs = new Map<string, number>()

  /** `expected` are further services that should have a provider. */
  async read(
    registry: Registry,
    expected: readonly string[],
    timeoutMs: number,
  ): Promise<readonly ServiceRow[]> {
    const names = await registry.services({ timeoutMs })
    const found = new Map<string, Instance[]>()
    const nowMs = performance.now()
    for (const instance of await instancesOf(registry, names, timeoutMs)) {
      if (!found.has(instance.service)) found.set(instance.service, [])
      found.get(instance.service)!.push(instance)
      this.#seenMs.set(instance.service, nowMs)
    }
    for (const [name, seenMs] of this.#seenMs) if (nowMs - seenMs > REMEMBERED_MS) this.#seenMs.delete(name)
    const all = new Set([...names, ...expected, ...this.#seenMs.keys()])
    return [...all].map((name) => serviceRow(name, found.get(name) ?? [])).sort(byName)
  }
}

/** One page of instances. With `probe`, each is asked for its methods, which also shows whether it answers. */
export async function describeInstances(
  all: readonly Instance[],
  query: ListQuery,
  probe: ProviderAccess | undefined,
): Promise<Pick<ServiceDetail, 'instances' | 'interfaces'>> {
  const page = pageOf(
    all,
    query,
    (one) => `${formatAddress(one)} ${one.version} ${one.group} ${one.zone} ${one.id}`,
  )
  const interfaces = new Map<string, ServiceDetail['interfaces'][number]>()
  const healthOf = async (instance: Instance): Promise<Pick<InstanceRow, 'health' | 'problem'>> => {
    if (instance.state === 'draining') return { health: 'draining' }
    if (probe === undefined) return { health: 'registered' }
    const { version, group } = instance
    try {
      const { methods } = await fetchDescription(instance, probe)
      interfaces.set(`${version} ${group}`, { version, group, methods: methods.map(methodRow) })
      return { health: 'up' }
    } catch (error) {
      if (!isFenbuError(error)) throw error
      return {
        health: ANSWERS.includes(error.code) ? 'up' : 'unreachable',
        problem: shortText(error.message),
      }
    }
  }
  const items = await Promise.all(
    page.items.map(async (instance): Promise<InstanceRow> => {
      const { id, version, group, weight, zone, registeredMs } = instance
      const [address, metadata] = [formatAddress(instance), withoutSecrets(instance.metadata)]
      return {
        id,
        address,
        version,
        group,
        weight,
        zone,
        registeredMs,
        metadata,
        ...(await healthOf(instance)),
      }
    }),
  )
  return {
    instances: { ...page, items },
    interfaces: [...interfaces.keys()].sort().map((key) => interfaces.get(key)!),
  }
}

function serviceRow(name: string, instances: readonly Instance[]): ServiceRow {
  const up = instances.filter(({ state, weight }) => state === 'up' && weight > 0).length
  return {
    name,
    up,
    draining: instances.length - up,
    versions: [...new Set(instances.map(({ version }) => version))].sort(),
  }
}
