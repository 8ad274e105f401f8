// Dubbo's entries in Nacos:
//
//   service  providers:<interface>:<version>:<group>   an instance for each provider that registers by interface, with
//                                                      the parameters of its URL as the metadata
//   config   <interface>, in the group `mapping`       the applications that provide it, separated by commas
//   service  <application>                             its instances, each with the revision of its exports
//   config   <application>, in the group <revision>    the exports, unless the instance serves them itself
//
// Names and ids have `___` for the `$` of a nested interface, and ids also `-` for `/`. Metadata and contents are unchanged.
import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import {
  type ConfigId,
  type ListedInstance,
  type NacosInstance,
  type NacosSession,
  readConfig,
  replaceConfig,
} from '../../platform/engines/nacos/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
import type { Instance } from '../../registry/index.ts'
import {
  type NacosLayout,
  type NacosView,
  type OwnAtAddress,
  servicesIn,
} from '../../registry/nacos/index.ts'
import { toDubboVersion } from '../versions.ts'
import { Applications, ENDPOINTS, type Member, memberOf, REVISION, STORAGE } from './applications.ts'
import { MAPPING_ATTEMPTS_MAX, namesIn, warnOfMissingApp } from './mapping.ts'
import { exportedServices, revisionOf } from './own-exports.ts'
import { type Export, instanceOf, paramsOf, whyUncallable } from './provider-url.ts'

const PROVIDERS = 'providers:'
/** The ids that the configuration service accepts. Other names cannot have a mapping. */
const DATA_ID = /^[\w.:-]{1,256}$/

export class DubboNacosLayout implements NacosLayout {
  readonly protocol = 'RPC'
  readonly #app: string | undefined
  readonly #applications = new Applications()
  /** Interfaces for which the missing `app` was reported. */
  readonly #reported = new Set<string>()

  constructor(app: string | undefined) {
    this.#app = app
  }

  /** Nacos cannot list the mappings, so an interface that is registered only by application is missing. */
  async services(view: NacosView): Promise<readonly string[]> {
    const names = (await view.names()).filter((name) => name.startsWith(PROVIDERS))
    return await servicesIn({ ...view, names: async () => names }, ({ metadata }, name) => {
      // The name does not tell whether `___` stands for `$`.
      const declared = metadata['interface']
      return [declared !== undefined && isNameOf(declared, name) ? declared : interfaceIn(name)]
    })
  }

  async instances(service: string, view: NacosView): Promise<readonly Instance[]> {
    const [byInterface, byApplication] = await Promise.all([
      exportsByInterface(service, view),
      this.#exportsByApplication(service, view),
    ])

    // Like a consumer of Dubbo 3, this follows only the instances of an application that has any. So an operator who
    // disables or weights one of those in the console affects both alike.
    const others = byInterface.filter(({ params }) => !byApplication.get(params['application'] ?? '')?.length)
    const instances = [...byApplication.values(), others].flat().flatMap((found) => {
      const detail = whyUncallable(found)
      if (detail !== undefined) view.ignored(formatAddress(found), { reason: 'invalid-field', detail })
      return instanceOf(service, found)
    })

    // After a silent end, a provider is listed beside its successor on the same port, which has another token.
    return instances.sort((one, other) => (other.registeredMs || 0) - (one.registeredMs || 0))
  }

  namesOf({ service, version, group }: Instance): readonly string[] {
    const name = `${PROVIDERS}${service}:${toDubboVersion(version) ?? ''}:${group === 'default' ? '' : group}`
    return this.#app === undefined ? [serviceNameOf(name)] : [name, this.#app].map(serviceNameOf)
  }

  describe(name: string, own: OwnAtAddress): NacosInstance | undefined {
    const instances = own.filter(isUp)
    const last = instances.at(-1)
    if (last === undefined) return undefined

    // Dubbo takes its weight from the parameters, so that of Nacos is left to operators.
    const { host, port, service } = last
    const app = this.#app
    if (app === undefined || name !== serviceNameOf(app)) {
      const metadata = { ...paramsOf(last, app), protocol: 'tri', path: service, category: 'providers' }
      return { host, port, weight: 1, metadata }
    }

    const metadata = {
      [REVISION]: exportsOf(app, instances).revision,
      [STORAGE]: 'remote',
      [ENDPOINTS]: JSON.stringify([{ port, protocol: 'tri' }]),
      timestamp: String(own[0].registeredMs),
    }
    return { host, port, weight: 1, metadata }
  }

  async prepare(name: string, own: OwnAtAddress, session: NacosSession): Promise<void> {
    const app = this.#app
    if (app === undefined) return await this.#reportMissingApp(own[0].service, session)
    if (name !== serviceNameOf(app)) return

    const instances = own.filter(isUp)
    const { revision, content } = exportsOf(app, instances)
    const entry = configIdOf(app, revision)
    // Another instance that creates the entry first writes the same content.
    if ((await readConfig(session, entry, {})) === undefined)
      await replaceConfig(session, entry, { before: undefined, content, type: 'json' }, {})

    const services = new Set(instances.map(({ service }) => service))
    await Promise.all([...services].map((service) => addToMapping(session, service, app)))
  }

  /** The exports of each application that the mapping of the service names. */
  async #exportsByApplication(
    service: string,
    view: NacosView,
  ): Promise<ReadonlyMap<string, readonly Export[]>> {
    const ignored = (name: string, detail: string): void =>
      view.ignored(name, { reason: 'invalid-field', detail })
    const apps = await appsOf(service, view.config, (error) => ignored('mapping', describeError(error)))

    const lists = apps.map(async (app) => {
      const members = (await view.instances(serviceNameOf(app)))
        .filter(({ isHealthy }) => isHealthy)
        .flatMap(membersIn)
      const exports = await this.#applications.exportsOf(app, service, members, {
        read: (revision) => view.config(configIdOf(app, revision)),
        unreadable: (revision, detail) => ignored(`${app} ${revision}`, detail),
      })
      return [app, exports] as const
    })
    return new Map(await Promise.all(lists))
  }

  async #reportMissingApp(service: string, session: NacosSession): Promise<void> {
    if (this.#reported.has(service)) return
    const apps = await appsOf(service, (id) => readConfig(session, id, {}))
    if (apps.length === 0) return
    this.#reported.add(service)
    warnOfMissingApp(service, apps)
  }
}

function isUp({ state }: Instance): boolean {
  return state === 'up'
}

/** As Dubbo's `NacosNamingServiceWrapper` does. */
function serviceNameOf(name: string): string {
  return name.replaceAll('$', '___')
}

/** As Dubbo's `NacosConfigServiceWrapper` does. */
function configIdOf(dataId: string, group: string): ConfigId {
  const escaped = (text: string): string => serviceNameOf(text).replaceAll('/', '-')
  return { dataId: escaped(dataId), group: escaped(group) }
}

/** True if the providers of the interface register under this name, whether or not they have replaced its `$`. */
function isNameOf(service: string, name: string): boolean {
  return name.startsWith(PROVIDERS) && serviceNameOf(interfaceIn(name)) === serviceNameOf(service)
}

function interfaceIn(name: string): string {
  return name.slice(PROVIDERS.length).replace(/:.*/s, '')
}

async function exportsByInterface(service: string, view: NacosView): Promise<readonly Export[]> {
  // The name without a version and a group is always read, so that its first provider is announced.
  const listed = (await view.names()).filter((name) => isNameOf(service, name))
  const names = new Set([serviceNameOf(`${PROVIDERS}${service}::`), ...listed])

  const instances = (await Promise.all([...names].map((name) => view.instances(name)))).flat()
  return instances
    .filter(({ isHealthy }) => isHealthy)
    .map(({ host, port, weight, metadata }) => ({
      protocol: metadata['protocol'] ?? 'unknown',
      host,
      port,
      path: metadata['path'] ?? service,
      params: metadata,
      weightFactor: weight,
    }))
}

/** Spring Cloud may register the HTTP port of the application under the same name. */
function membersIn({ host, port, weight, metadata }: ListedInstance): Member[] {
  const member = memberOf(host, port, metadata)
  return member ? [{ ...member, weightFactor: weight }] : []
}

function mappingOf(service: string): ConfigId {
  return configIdOf(service, 'mapping')
}

function canBeDataId(name: string): boolean {
  return DATA_ID.test(mappingOf(name).dataId)
}

/** An account that may not read configurations still finds the providers that register by interface. */
async function appsOf(
  service: string,
  read: (id: ConfigId) => Promise<string | undefined>,
  refused?: (error: unknown) => void,
): Promise<readonly string[]> {
  if (!canBeDataId(service)) return []
  try {
    return namesIn(await read(mappingOf(service))).filter(canBeDataId)
  } catch (error) {
    if (!isFenbuError(error, 'ENGINE_REFUSED')) throw error
    refused?.(error)
    return []
  }
}

async function addToMapping(session: NacosSession, service: string, app: string): Promise<void> {
  for (let attempt = 0; attempt < MAPPING_ATTEMPTS_MAX; attempt++) {
    const before = await readConfig(session, mappingOf(service), {})
    const apps = namesIn(before)
    if (apps.includes(app)) return

    const content = [...apps, app].join(',')
    if (await replaceConfig(session, mappingOf(service), { before, content, type: 'text' }, {})) return
  }
  throw engineError(
    'ENGINE_UNREACHABLE',
    `other applications keep changing the mapping of ${service} in ${session.url.shown}`,
  )
}

/** Configuration entries never expire, so the exports leave out what differs between the instances and their starts. */
function exportsOf(app: string, instances: readonly Instance[]): { revision: string; content: string } {
  const entries = Object.entries(exportedServices(app, instances))
    .map(
      ([
        key,
        {
          port: _port,
          params: { timestamp: _timestamp, ...params },
          ...service
        },
      ]) => [key, { ...service, params }] as const,
    )
    .sort(([one], [other]) => (one < other ? -1 : 1))
  const services = Object.fromEntries(entries)
  const revision = revisionOf(services)
  return { revision, content: JSON.stringify({ app, revision, services }) }
}
