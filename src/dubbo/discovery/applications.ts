import { describeError } from '../../platform/base/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { TreeView } from '../../registry/internal.ts'
import { DUBBO_TAG } from '../tags.ts'
import { fetchMetadata } from './metadata-service.ts'
import type { DubboPaths } from './paths.ts'
import type { Export } from './provider-url.ts'

export const REVISION = 'dubbo.metadata.revision'
export const STORAGE = 'dubbo.metadata.storage-type'

/** Revisions whose exports are remembered. */
const REVISIONS_MAX = 1_000

/** An application instance, as its znode describes it. */
interface Member {
  readonly host: string
  readonly port: number
  readonly revision: string
  readonly metadata: Readonly<Record<string, string | undefined>>
  /** The port of each protocol. */
  readonly endpoints: readonly Endpoint[]
  readonly metadataService: Endpoint
}

interface Endpoint {
  readonly protocol: string
  readonly port: number
}

/** One entry of an application's metadata. A port of 0 or less stands for the instance's endpoint. */
interface Exported extends Omit<Export, 'host'> {
  readonly name: string
}

/** Discovery by application: finds its instances, and the exports of each. */
export class Applications {
  /** By application and revision. A revision never changes its content. */
  readonly #served = new Map<string, readonly Exported[]>()
  readonly #paths: DubboPaths

  constructor(paths: DubboPaths) {
    this.#paths = paths
  }

  /** Skips the instances that have a `known` address, because they have registered by interface too. */
  async exportsOf(
    app: string,
    service: string,
    known: ReadonlySet<string>,
    tree: TreeView,
  ): Promise<Export[]> {
    const folder = this.#paths.instances(app)
    const paths = (await tree.children(folder)).map((id) => `${folder}/${id}`)
    const texts = await Promise.all(paths.map((path) => tree.text(path)))
    const revisions = new Map<string, Member[]>()
    for (const [at, text] of texts.entries()) {
      const member = text === undefined ? undefined : parsed(text, memberOf)
      if (text !== undefined && member === undefined) tree.ignored(paths[at]!, 'not an instance of Dubbo')
      if (member === undefined) continue
      const { host, port, endpoints, revision } = member
      if ([{ port }, ...endpoints].some((at) => known.has(formatAddress({ host, port: at.port })))) continue
      revisions.set(revision, [...(revisions.get(revision) ?? []), member])
    }
    const lists = [...revisions.values()].map(async (members) => {
      const exported = (await this.#exported(app, members, tree)).filter(({ name }) => name === service)
      return members.flatMap((member) => exported.map((one) => exportAt(member, one)))
    })
    return (await Promise.all(lists)).flat()
  }

  /** The exports that the members share. If they cannot be read now, the next read of the list tries again. */
  async #exported(app: string, members: readonly Member[], tree: TreeView): Promise<readonly Exported[]> {
    const { revision, metadata } = members[0]!
    const path = this.#paths.exports(app, revision)
    const exported =
      metadata[STORAGE] === 'remote'
        ? parsed((await tree.text(path)) ?? '', exportsIn)
        : (this.#served.get(path) ?? (await this.#ask(app, path, members)))
    if (exported === undefined) tree.ignored(path, 'the exports of the application cannot be read')
    return exported ?? []
  }

  /**
   * Asks up to three instances at once, at each of their ports: an application with several protocols names the port
   * of the protobuf metadata service, and may serve the Hessian one at another.
   */
  async #ask(app: string, key: string, members: readonly Member[]): Promise<readonly Exported[] | undefined> {
    const asked = members
      .slice(0, 3)
      .flatMap(({ host, revision, metadataService, endpoints }) =>
        [metadataService, ...endpoints.filter(({ port }) => port !== metadataService.port).slice(0, 3)].map(
          async (at) => exportsIn(await fetchMetadata({ host, ...at }, app, revision)),
        ),
      )
    try {
      const exported = await Promise.any(asked)
      if (this.#served.size === REVISIONS_MAX) this.#served.clear()
      this.#served.set(key, exported)
      return exported
    } catch (error) {
      const [cause] = (error as AggregateError).errors
      warn(
        `the metadata service of the Dubbo application ${app} failed, so its instances are not listed: ${describeError(cause)}`,
        {
          type: 'FenbuDubbo',
        },
      )
      return undefined
    }
  }
}

function exportAt({ host, port, endpoints, metadata }: Member, exported: Exported): Export {
  const endpoint = endpoints.find(({ protocol }) => protocol === exported.protocol)
  return {
    ...exported,
    host,
    port: exported.port > 0 ? exported.port : (endpoint?.port ?? port),
    params: { timestamp: metadata['timestamp'], [DUBBO_TAG]: metadata[DUBBO_TAG], ...exported.params },
  }
}

/** Any client can write to the tree, so a malformed record is skipped. */
function parsed<Value>(text: string, read: (json: unknown) => Value): Value | undefined {
  try {
    return read(JSON.parse(text))
  } catch {
    return undefined
  }
}

function memberOf(json: unknown): Member {
  const { address, port, payload } = json as { address: string; port: number; payload: { metadata: object } }
  const metadata = textsOf(payload.metadata)
  const revision = metadata[REVISION] ?? ''
  if (typeof address !== 'string' || !/^\w+$/.test(revision)) throw new TypeError('not an instance of Dubbo')
  const listed: Member['endpoints'] = JSON.parse(metadata['dubbo.endpoints'] ?? '[]')
  const endpoints = listed.map((one) => ({ protocol: one.protocol, port: Number(one.port) }))
  const params = JSON.parse(metadata['dubbo.metadata-service.url-params'] ?? '{}')
  const metadataService = { protocol: String(params.protocol ?? 'dubbo'), port: Number(params.port ?? port) }
  return { host: address, port: Number(port), revision, metadata, endpoints, metadataService }
}

/** Reads a `MetadataInfo`, from JSON or from Hessian. */
function exportsIn(info: unknown): readonly Exported[] {
  return entriesOf((info as { services: object }).services).map(([, service]) => {
    const { name, protocol, path, port, params } = service as Record<string, unknown>
    const { group, version } = textsOf(service as object)
    return {
      name: String(name),
      protocol: String(protocol),
      path: String(path ?? name),
      port: Number(port ?? 0),
      params: { ...textsOf(params ?? {}), group, version },
    }
  })
}

function entriesOf(map: object): [string, unknown][] {
  return map instanceof Map ? [...map] : Object.entries(map)
}

function textsOf(map: object): Record<string, string> {
  return Object.fromEntries(
    entriesOf(map).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  )
}
