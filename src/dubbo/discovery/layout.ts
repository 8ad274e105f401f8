// Dubbo's znodes:
//
//   /dubbo/<interface>/providers/<percent-encoded URL>   ephemeral; one for each provider that registers by interface
//   /dubbo/mapping/<interface>                           the applications that provide it, separated by commas
//   /services/<application>/<host:port>                  ephemeral; an instance, with the revision of its exports
//   /dubbo/metadata/<application>/<revision>             the exports, unless the instance serves them itself
import { createHash } from 'node:crypto'
import { isFenbuError } from '../../base/index.ts'
import type { CoordinationClient } from '../../engines/index.ts'
import { formatAddress } from '../../host/index.ts'
import type { Instance } from '../../registry/index.ts'
import type { TreeLayout, TreeView, Znode } from '../../registry/internal.ts'
import { Applications, REVISION, STORAGE } from './applications.ts'
import { instanceOf, paramsOf, parseProviderName, providerName } from './provider-url.ts'

const NOT_INTERFACES = ['config', 'mapping', 'metadata']
/** Attempts to add a name to a mapping while other applications change it. */
const MAPPING_ATTEMPTS_MAX = 20

export class DubboLayout implements TreeLayout {
  readonly #app: string | undefined
  readonly #applications = new Applications()

  constructor(app: string | undefined) {
    this.#app = app
  }

  async services(tree: TreeView): Promise<readonly string[]> {
    const names = (await Promise.all([tree.children('/dubbo'), tree.children('/dubbo/mapping')])).flat()
    return [...new Set(names)].filter((name) => !NOT_INTERFACES.includes(name))
  }

  async instances(service: string, tree: TreeView): Promise<readonly Instance[]> {
    const byInterface = (await tree.children(providersPath(service))).flatMap((name) => {
      const found = parseProviderName(name)
      if (found === undefined) tree.ignored(name)
      return found === undefined ? [] : instanceOf(service, found)
    })
    const apps = namesIn(await tree.text(mappingPath(service)))
    const known = new Set(byInterface.map(formatAddress))
    const exports = await Promise.all(
      apps.map((app) => this.#applications.exportsOf(app, service, known, tree)),
    )
    return [...byInterface, ...exports.flat().flatMap((found) => instanceOf(service, found))]
  }

  znodes(instance: Instance): readonly Znode[] {
    return [
      {
        path: `${providersPath(instance.service)}/${providerName(instance, this.#app)}`,
        text: instance.host,
      },
    ]
  }

  sharedZnodes(instances: readonly Instance[]): readonly Znode[] {
    const app = this.#app
    if (app === undefined) return []
    return [...new Set(instances.map(formatAddress))].flatMap((address) =>
      applicationZnodes(
        app,
        instances.filter((instance) => formatAddress(instance) === address),
      ),
    )
  }

  async prepare({ service }: Instance, client: CoordinationClient, signal: AbortSignal): Promise<void> {
    if (this.#app === undefined) return
    for (let attempt = 1; ; attempt++) {
      try {
        return await addToMapping(client, mappingPath(service), this.#app, signal)
      } catch (error) {
        const isConflict = ['COORDINATION_BAD_VERSION', 'COORDINATION_NODE_EXISTS'].some((code) =>
          isFenbuError(error, code),
        )
        if (!isConflict || attempt === MAPPING_ATTEMPTS_MAX) throw error
      }
    }
  }
}

async function addToMapping(
  client: CoordinationClient,
  path: string,
  app: string,
  signal: AbortSignal,
): Promise<void> {
  if ((await client.exists(path, { signal })) === undefined) {
    if ((await client.exists('/dubbo/mapping', { signal })) === undefined)
      await client.create('/dubbo/mapping', Buffer.alloc(0), { signal })
    await client.create(path, Buffer.from(app), { signal })
    return
  }
  const { data, stat } = await client.get(path, { signal })
  const apps = namesIn(Buffer.from(data).toString())
  if (!apps.includes(app))
    await client.set(path, Buffer.from([...apps, app].join(',')), { version: stat.version, signal })
}

/** The exports at one address, and the instance that refers to them. The revision is unique, so both are ephemeral. */
function applicationZnodes(app: string, instances: readonly Instance[]): readonly Znode[] {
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
    { path: `/dubbo/metadata/${app}/${revision}`, text: JSON.stringify({ app, revision, services }) },
    { path: `/services/${app}/${id}`, text: JSON.stringify(record) },
  ]
}

function providersPath(service: string): string {
  return `/dubbo/${encodeURIComponent(service)}/providers`
}

function mappingPath(service: string): string {
  return `/dubbo/mapping/${service.replaceAll('/', '%2F')}`
}

/** Names that cannot be a znode's are left out. */
function namesIn(mapping: string | undefined): readonly string[] {
  return (mapping ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => /^[^/\p{C}]+$/u.test(name) && !/^\.\.?$/.test(name))
}
