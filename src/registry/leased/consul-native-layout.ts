// An instance in Consul is a service instance with a TTL check:
//
//   Name   [<namespace>-][<root>-]<service>, reduced to the characters of a DNS label; the default root is omitted
//   ID     <Name>:<instance id>
//   Tags   fenbu:<namespace>/<root>/<encoded service>, which separates services that get the same Name
//   Meta   fenbu-0, fenbu-1, …: the instance record in pieces, with all characters beyond ASCII escaped
import { DEFAULT_ROOT, encodeInstance, encodeName, type Instance } from '../core/index.ts'
import { registryError } from '../errors.ts'
import type { ConsulEntry, ConsulLayout, ConsulMeta } from './consul-layout.ts'

/** Consul's limits on the metadata of a service. */
const META_PAIRS_MAX = 64
const META_VALUE_BYTES_MAX = 512
const TAG_PREFIX = 'fenbu:'

export class NativeConsulLayout implements ConsulLayout {
  readonly #namePrefix: string
  readonly #tagPrefix: string

  constructor(namespace: string, root: string) {
    this.#namePrefix = `${namespace && `${namespace}-`}${root === DEFAULT_ROOT ? '' : `${root}-`}`
    this.#tagPrefix = `${TAG_PREFIX}${namespace}/${root}/`
  }

  nameOf(service: string): string {
    const name = (this.#namePrefix + service).replace(/[^A-Za-z0-9-]/gu, '-')
    // The agents' own service has this name.
    return name.toLowerCase() === 'consul' ? `${name}-` : name
  }

  idOf({ service, id }: Instance): string {
    return `${this.nameOf(service)}:${id}`
  }

  describe(instance: Instance): ReturnType<ConsulLayout['describe']> {
    return { Tags: [this.#tagOf(instance.service)], Meta: metaOf(instance) }
  }

  async services(catalog: Readonly<Record<string, readonly string[] | null>>): Promise<readonly string[]> {
    const tags = Object.values(catalog).flatMap((list) => list ?? [])
    return [...new Set(tags.flatMap((tag) => this.#serviceIn(tag) ?? []))]
  }

  /** Of the copies of an instance at several agents, the newest wins. */
  records(service: string, entries: readonly ConsulEntry[]): Map<string, Uint8Array> {
    const own = entries
      .map(({ Service }) => Service)
      .filter(({ Tags }) => !this.#belongsToOther(service, Tags ?? []))
    return new Map(
      own.map(({ ID, Meta }) => [ID.slice(ID.lastIndexOf(':') + 1), Buffer.from(recordIn(Meta))]),
    )
  }

  #tagOf(service: string): string {
    return this.#tagPrefix + encodeName(service)
  }

  /** The encoded service name of a tag; undefined for a tag of another namespace, root or program. */
  #serviceIn(tag: string): string | undefined {
    const name = tag.slice(this.#tagPrefix.length)
    return tag.startsWith(this.#tagPrefix) && !name.includes('/') ? name : undefined
  }

  /** True for an instance that fenbu registered for another service, namespace or root. */
  #belongsToOther(service: string, tags: readonly string[]): boolean {
    return tags.some((tag) => tag.startsWith(TAG_PREFIX)) && !tags.includes(this.#tagOf(service))
  }
}

/** Throws `REGISTRY_REFUSED` if the record exceeds Consul's limits. */
function metaOf(instance: Instance): ConsulMeta {
  const text = new TextDecoder()
    .decode(encodeInstance(instance))
    .replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  if (text.length > META_PAIRS_MAX * META_VALUE_BYTES_MAX)
    throw registryError(
      'REGISTRY_REFUSED',
      `the record has ${text.length} bytes, and Consul stores at most ${META_PAIRS_MAX * META_VALUE_BYTES_MAX}; shorten its metadata`,
    )
  const pieces = text.match(new RegExp(`.{1,${META_VALUE_BYTES_MAX}}`, 'g')) ?? []
  return Object.fromEntries(pieces.map((piece, at) => [`fenbu-${at}`, piece]))
}

/** Joins the pieces of a record. The result is empty for an instance that another program registered. */
function recordIn(meta: ConsulMeta | null | undefined): string {
  let text = ''
  for (let at = 0; meta?.[`fenbu-${at}`] !== undefined; at++) text += meta[`fenbu-${at}`]
  return text
}
