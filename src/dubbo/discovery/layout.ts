import { createHash } from 'node:crypto'
import type { CoordinationClient } from '../../coordination/shared.ts'
import { isFenbuError, unlessCode } from '../../platform/base/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { Instance } from '../../registry/index.ts'
import type { TreeLayout, TreeView, Znode } from '../../registry/internal.ts'
import { withoutTokenParameter } from '../token.ts'
import { Applications, REVISION, STORAGE } from './applications.ts'
import { DubboPaths } from './paths.ts'
import {
  type Export,
  instanceOf,
  paramsOf,
  parseProviderName,
  providerName,
  shownProviderName,
  whyUncallable,
} from './provider-url.ts'

const NOT_INTERFACES = ['config', 'mapping', 'metadata']
/** Attempts to add a name to a mapping while other applications change it. */
const MAPPING_ATTEMPTS_MAX = 20

export class DubboLayout implements TreeLayout {
  readonly redact: (text: string) => string = withoutTokenParameter
  readonly #app: string | undefined
  readonly #paths: DubboPaths
  readonly #applications: Applications
  /** Interfaces for which the missing `app` was reported. */
  readonly #reported = new Set<string>()

  constructor(app: string | undefined, group: string | undefined) {
    this.#app = app
    this.#paths = new DubboPaths(group)
    this.#applications = new Applications(this.#paths)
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
      apps.map((app) => this.#applications.exportsOf(app, service, known, tree)),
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

  /** Runs at each verification of a registration, so it also notices Java providers that start later. */
  async #reportMissingApp(service: string, client: CoordinationClient, signal: AbortSignal): Promise<void> {
    if (this.#reported.has(service)) return
    const reading = client.get(this.#paths.mapping(service), { signal })
    const mapping = await unlessCode(reading, 'COORDINATION_NO_NODE', 'COORDINATION_NO_AUTH')
    const apps = namesIn(mapping && Buffer.from(mapping.data).toString())
    if (apps.length === 0) return
    this.#reported.add(service)
    warn(
      `Dubbo 3 consumers will not call this provider of ${service}, because they look it up by application (${apps.join(', ')}); give openDubboRegistry the option app`,
      { type: 'FenbuDubbo' },
    )
  }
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
  const services = Object.fromEntries(
    instances.map((instance) => {
      const params = paramsOf(instance, app)
      const { group, version } = params
      const name = instance.service
      const key = `${group ? `${group}/` : ''}${name}${version ? `:${version}` : ''}:tri`
      return [key, { name, group, version, protocol: 'tri', path: name, port, params }]
    }),
  )
  const revision = createHash('sha256')
    .update(JSON.stringify([id, services]))
    .digest('hex')
    .slice(0, 32)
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

/** Names that cannot be a znode's are left out. */
function namesIn(mapping: string | undefined): readonly string[] {
  return (mapping ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => /^[^/\p{C}]+$/u.test(name) && !/^\.\.?$/.test(name))
}
