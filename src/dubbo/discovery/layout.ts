import type { CoordinationClient } from '../../coordination/shared.ts'
import { isFenbuError, unlessCode } from '../../platform/base/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
import type { Instance } from '../../registry/index.ts'
import type { TreeLayout, TreeView, Znode } from '../../registry/internal.ts'
import { withoutTokenParameter } from '../token.ts'
import { Applications, type Member, memberOf, parsed, REVISION, STORAGE } from './applications.ts'
import { MAPPING_ATTEMPTS_MAX, namesIn, warnOfMissingApp } from './mapping.ts'
import { exportedServices, revisionOf } from './own-exports.ts'
import { DubboPaths } from './paths.ts'
import {
  type Export,
  instanceOf,
  parseProviderName,
  providerName,
  shownProviderName,
  whyUncallable,
} from './provider-url.ts'

const NOT_INTERFACES = ['config', 'mapping', 'metadata']

export class DubboLayout implements TreeLayout {
  readonly redact: (text: string) => string = withoutTokenParameter
  readonly #app: string | undefined
  readonly #paths: DubboPaths
  readonly #applications = new Applications()
  /** Interfaces for which the missing `app` was reported. */
  readonly #reported = new Set<string>()

  constructor(app: string | undefined, group: string | undefined) {
    this.#app = app
    this.#paths = new DubboPaths(group)
  }

  async services(tree: TreeView): Promise<readonly string[]> {
    const { root, mappings, applications } = this.#paths
    const [children, mapped] = await Promise.all([tree.children(root), tree.children(mappings)])
    const names = children.filter((name) => !NOT_INTERFACES.includes(name))
    // In a group, the applications stand beside the interfaces.
    const areInterfaces = await Promise.all(
      names.map(
        async (name) =>
          root !== applications || (await tree.children(`${root}/${name}`)).includes('providers'),
      ),
    )
    return [...new Set([...names.filter((_, at) => areInterfaces[at]), ...mapped])]
  }

  async instances(service: string, tree: TreeView): Promise<readonly Instance[]> {
    const listed = (found: Export): Instance[] => {
      const problem = whyUncallable(found)
      if (problem !== undefined) tree.ignored(formatAddress(found), problem)
      return instanceOf(service, found)
    }
    const byInterface = (await tree.children(this.#paths.providers(service))).flatMap((name) => {
      const found = parseProviderName(name)
      if (found === undefined) tree.ignored(shownProviderName(name), 'not the URL of a provider')
      return found === undefined ? [] : listed(found)
    })
    const apps = namesIn(await tree.text(this.#paths.mapping(service)))
    const known = new Set(byInterface.map(formatAddress))
    const exports = await Promise.all(
      apps.map(async (app) => {
        // The other instances have registered by interface too.
        const members = (await this.#membersOf(app, tree)).filter(({ host, port, endpoints }) =>
          [{ port }, ...endpoints].every((at) => !known.has(formatAddress({ host, port: at.port }))),
        )
        return await this.#applications.exportsOf(app, service, members, {
          read: (revision) => tree.text(this.#paths.exports(app, revision)),
          unreadable: (revision, detail) => tree.ignored(this.#paths.exports(app, revision), detail),
        })
      }),
    )
    // The znode of a killed provider outlives it. Its successor on the same port has the same id, and another token.
    byInterface.sort((one, other) => (other.registeredMs || 0) - (one.registeredMs || 0))
    return [...byInterface, ...exports.flat().flatMap(listed)]
  }

  znodes(instance: Instance): readonly Znode[] {
    return [
      {
        path: `${this.#paths.providers(instance.service)}/${providerName(instance, this.#app)}`,
        text: instance.host,
      },
    ]
  }

  sharedZnodes(instances: readonly Instance[]): readonly Znode[] {
    const app = this.#app
    if (app === undefined) return []
    return [...new Set(instances.map(formatAddress))].flatMap((address) =>
      applicationZnodes(
        this.#paths,
        app,
        instances.filter((instance) => formatAddress(instance) === address),
      ),
    )
  }

  async prepare({ service }: Instance, client: CoordinationClient, signal: AbortSignal): Promise<void> {
    if (this.#app === undefined) return await this.#reportMissingApp(service, client, signal)
    for (let attempt = 1; ; attempt++) {
      try {
        return await addToMapping(client, this.#paths, service, this.#app, signal)
      } catch (error) {
        const isConflict = ['COORDINATION_BAD_VERSION', 'COORDINATION_NODE_EXISTS'].some((code) =>
          isFenbuError(error, code),
        )
        if (!isConflict || attempt === MAPPING_ATTEMPTS_MAX) throw error
      }
    }
  }

  async #membersOf(app: string, tree: TreeView): Promise<readonly Member[]> {
    const folder = this.#paths.instances(app)
    const members = (await tree.children(folder)).map(async (id) => {
      const text = await tree.text(`${folder}/${id}`)
      const member = text === undefined ? undefined : parsed(text, memberInZnode)
      if (text !== undefined && member === undefined)
        tree.ignored(`${folder}/${id}`, 'not an instance of Dubbo')
      return member ?? []
    })
    return (await Promise.all(members)).flat()
  }

  /** Runs at each verification of a registration, so it also notices Java providers that start later. */
  async #reportMissingApp(service: string, client: CoordinationClient, signal: AbortSignal): Promise<void> {
    if (this.#reported.has(service)) return
    const reading = client.get(this.#paths.mapping(service), { signal })
    const mapping = await unlessCode(reading, 'COORDINATION_NO_NODE', 'COORDINATION_NO_AUTH')
    const apps = namesIn(mapping && Buffer.from(mapping.data).toString())
    if (apps.length === 0) return
    this.#reported.add(service)
    warnOfMissingApp(service, apps)
  }
}

function memberInZnode(json: unknown): Member | undefined {
  const { address, port, payload } = json as {
    address: unknown
    port: unknown
    payload: { metadata: object }
  }
  return memberOf(address, port, payload.metadata)
}

async function addToMapping(
  client: CoordinationClient,
  paths: DubboPaths,
  service: string,
  app: string,
  signal: AbortSignal,
): Promise<void> {
  const path = paths.mapping(service)
  if ((await client.exists(path, { signal })) === undefined) {
    if ((await client.exists(paths.mappings, { signal })) === undefined)
      await client.create(paths.mappings, Buffer.alloc(0), { signal })
    await client.create(path, Buffer.from(app), { signal })
    return
  }
  const { data, stat } = await client.get(path, { signal })
  const apps = namesIn(Buffer.from(data).toString())
  if (!apps.includes(app))
    await client.set(path, Buffer.from([...apps, app].join(',')), { version: stat.version, signal })
}

/** The exports at one address, and the instance that refers to them. The revision is unique, so both are ephemeral. */
function applicationZnodes(paths: DubboPaths, app: string, instances: readonly Instance[]): readonly Znode[] {
  const { host, port, registeredMs } = instances[0]!
  const id = formatAddress({ host, port })
  const services = exportedServices(app, instances)
  const revision = revisionOf([id, services])
  const payload = {
    '@class': 'org.apache.dubbo.registry.zookeeper.ZookeeperInstance',
    id,
    name: app,
    metadata: { [REVISION]: revision, [STORAGE]: 'remote' },
  }
  const record = {
    name: app,
    id,
    address: host,
    port,
    payload,
    registrationTimeUTC: registeredMs,
    serviceType: 'DYNAMIC',
  }
  return [
    { path: paths.exports(app, revision), text: JSON.stringify({ app, revision, services }) },
    { path: `${paths.instances(app)}/${id}`, text: JSON.stringify(record) },
  ]
}
