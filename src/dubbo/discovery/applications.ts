import { describeError } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { DUBBO_TAG } from '../tags.ts'
import { fetchMetadata } from './metadata-service.ts'
import type { Export } from './provider-url.ts'

export const REVISION = 'dubbo.metadata.revision'
export const STORAGE = 'dubbo.metadata.storage-type'
export const ENDPOINTS = 'dubbo.endpoints'

/** Revisions whose exports are remembered. */
const REVISIONS_MAX = 1_000

/** An application instance, as the registry describes it. */
export interface Member extends Pick<Export, 'weightFactor'> {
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

/** The exports that one application has stored in the registry's engine. */
export interface StoredExports {
  /** Undefined if the revision is not stored. */
  read(revision: string): Promise<string | undefined>
  unreadable(revision: string, detail: string): void
}

/** Discovery by application: finds the exports of its instances. */
export class Applications {
  /** By application and revision. A revision never changes its content. */
  readonly #served = new Map<string, readonly Exported[]>()

  async exportsOf(
    app: string,
    service: string,
    all: readonly Member[],
    stored: StoredExports,
  ): Promise<Export[]> {
    const revisions = new Map<string, Member[]>()
    for (const member of all)
      revisions.set(member.revision, [...(revisions.get(member.revision) ?? []), member])

    const lists = [...revisions.values()].map(async (members) => {
      const exported = (await this.#exported(app, members, stored)).filter(({ name }) => name === service)
      return members.flatMap((member) => exported.map((one) => exportAt(member, one)))
    })
    return (await Promise.all(lists)).flat()
  }

  /** The exports that the members share. If they cannot be read now, the next read of the list tries again. */
  async #exported(
    app: string,
    members: readonly Member[],
    stored: StoredExports,
  ): Promise<readonly Exported[]> {
    const { revision, metadata } = members[0]!
    const key = `${app}/${revision}`
    const exported =
      metadata[STORAGE] === 'remote'
        ? parsed((await stored.read(revision)) ?? '', exportsIn)
        : (this.#served.get(key) ?? (await this.#ask(app, key, members)))
    if (exported === undefined) stored.unreadable(revision, 'the exports of the application cannot be read')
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

function exportAt({ host, port, endpoints, metadata, weightFactor = 1 }: Member, exported: Exported): Export {
  const endpoint = endpoints.find(({ protocol }) => protocol === exported.protocol)
  return {
    ...exported,
    host,
    weightFactor,
    port: exported.port > 0 ? exported.port : (endpoint?.port ?? port),
    params: { timestamp: metadata['timestamp'], [DUBBO_TAG]: metadata[DUBBO_TAG], ...exported.params },
  }
}

/** Any client can write to a registry, so a malformed record is skipped. */
export function parsed<Value>(text: string, read: (json: unknown) => Value): Value | undefined {
  try {
    return read(JSON.parse(text))
  } catch {
    return undefined
  }
}

/** Undefined if these are not the address and the metadata of an instance of Dubbo. */
export function memberOf(host: unknown, port: unknown, fields: object): Member | undefined {
  const metadata = textsOf(fields)
  const revision = metadata[REVISION] ?? ''
  const endpoints = parsed(metadata[ENDPOINTS] ?? '[]', (listed) =>
    (listed as Member['endpoints']).map((one) => ({ protocol: one.protocol, port: Number(one.port) })),
  )
  const metadataService = parsed(metadata['dubbo.metadata-service.url-params'] ?? '{}', (json) => {
    const params = json as Partial<Endpoint>
    return { protocol: String(params.protocol ?? 'dubbo'), port: Number(params.port ?? port) }
  })

  if (typeof host !== 'string' || !/^\w+$/.test(revision) || !endpoints || !metadataService) return undefined
  return { host, port: Number(port), revision, metadata, endpoints, metadataService }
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
