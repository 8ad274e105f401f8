// All own instances of a service at one address are one ephemeral instance in Nacos:
//
//   service      [<root>:]<service>; the default root is omitted, and characters that Nacos refuses are percent-encoded
//   weight       the largest of their weights, divided by 100
//   metadata     fenbu: their instance records, one in each line
//   instanceId   the same records, each with the further field `revision`, which would count against the limit of the metadata
//
// When an operator edits an instance, the console stores a copy of its metadata, which from then on overrides that of
// every registration at the address. The id is exempt from that, so a reader prefers it. r-nacos does not keep the id.
import type { ListedInstance, NacosInstance } from '../../platform/engines/nacos/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
import { DEFAULT_ROOT, encodeInstance, type Instance, parseInstance, WEIGHT_MAX } from '../core/index.ts'
import {
  type InstanceCopy,
  NACOS_WEIGHT_UNIT,
  type NacosLayout,
  type NacosView,
  type OwnAtAddress,
  scaledWeight,
  servicesIn,
} from './layout.ts'
import { RECORDS_KEY } from './protocols.ts'

/** Nacos refuses white space, Chinese characters and `@@`. */
const ESCAPED = /[^!-~]|[@%]/gu

export class NativeNacosLayout implements NacosLayout {
  readonly protocol = 'RPC'
  readonly #prefix: string
  /** Each change of an own instance is a new object. */
  readonly #revisions = new WeakMap<Instance, number>()
  #lastRevision = 0

  constructor(root: string) {
    this.#prefix = root === DEFAULT_ROOT ? '' : `${root}:`
  }

  services(view: NacosView): Promise<readonly string[]> {
    return servicesIn(view, (listed, name) =>
      recordsOf(listed)
        .map(parseInstance)
        .flatMap((record) => (record.type === 'instance' ? [record.instance.service] : []))
        .filter((service) => this.#nameOf(service) === name),
    )
  }

  async instances(service: string, view: NacosView): Promise<readonly InstanceCopy[]> {
    const listed = await view.instances(this.#nameOf(service))
    const found = listed
      .filter(({ isHealthy }) => isHealthy)
      .flatMap((one) => instancesAt(one, service, view))
    // The newest copy of an id comes first. Of two without a revision, one that is draining is newer.
    return found.sort(
      (a, b) =>
        (b.revision ?? 0) - (a.revision ?? 0) ||
        Number(b.state === 'draining') - Number(a.state === 'draining'),
    )
  }

  namesOf({ service }: Instance): readonly string[] {
    return [this.#nameOf(service)]
  }

  describe(_name: string, own: OwnAtAddress): NacosInstance {
    const [{ host, port }] = own
    const copies = own.map((instance) => ({ ...instance, revision: this.#revisionOf(instance) }))
    return {
      host,
      port,
      weight: nacosWeightOf(own),
      metadata: { [RECORDS_KEY]: linesOf(own) },
      instanceId: linesOf(copies),
    }
  }

  #revisionOf(instance: Instance): number {
    const revision = this.#revisions.get(instance) ?? ++this.#lastRevision
    this.#revisions.set(instance, revision)
    return revision
  }

  #nameOf(service: string): string {
    return this.#prefix + service.replace(ESCAPED, encodeURIComponent)
  }
}

function linesOf(instances: readonly Instance[]): string {
  return instances.map((instance) => new TextDecoder().decode(encodeInstance(instance))).join('\n')
}

function recordsOf({ instanceId, metadata }: ListedInstance): readonly string[] {
  const text = instanceId?.startsWith('{') ? instanceId : metadata[RECORDS_KEY]
  return (text ?? '').split('\n')
}

function instancesAt(listed: ListedInstance, service: string, view: NacosView): readonly InstanceCopy[] {
  const address = formatAddress(listed)
  const instances = recordsOf(listed).flatMap((line): InstanceCopy[] => {
    const record = parseInstance(line)
    if (record.type === 'ignored') {
      const foreign = { reason: 'not-json', detail: 'another framework has registered it' } as const
      view.ignored(address, RECORDS_KEY in listed.metadata ? record : foreign)
      return []
    }

    const { instance } = record
    if (instance.service === service && formatAddress(instance) === address) {
      const { revision } = JSON.parse(line.trim())
      return [Number.isSafeInteger(revision) ? { ...instance, revision } : instance]
    }

    view.ignored(address, {
      reason: 'wrong-place',
      detail: `says ${instance.service} at ${formatAddress(instance)}`,
    })
    return []
  })

  // An operator's weight replaces the providers' own, unless a provider has asked for no calls.
  const weight = Math.min(WEIGHT_MAX, scaledWeight(NACOS_WEIGHT_UNIT, listed.weight))
  if (weight === Math.round(nacosWeightOf(instances) * NACOS_WEIGHT_UNIT)) return instances
  return instances.map((instance) => (instance.weight === 0 ? instance : { ...instance, weight }))
}

function nacosWeightOf(instances: readonly Instance[]): number {
  return Math.max(0, ...instances.map(({ weight }) => weight)) / NACOS_WEIGHT_UNIT
}
