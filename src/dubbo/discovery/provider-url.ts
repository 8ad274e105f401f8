import { formatAddress } from '../../platform/host/index.ts'
import type { Instance } from '../../registry/index.ts'
import { WEIGHT_MAX } from '../../registry/internal.ts'
import { DUBBO_TAG } from '../tags.ts'
import { announcedToken, TOKEN, TOKEN_METADATA } from '../token.ts'
import { fromDubboVersion, toDubboVersion } from '../versions.ts'

/** One exported service, as a provider URL or an application's metadata describes it. */
export interface Export {
  readonly protocol: string
  readonly host: string
  readonly port: number
  readonly path: string
  readonly params: Readonly<Record<string, string | undefined>>
  /** The weight of the instance in Nacos, by which Dubbo's own is multiplied. Default 1. */
  readonly weightFactor?: number
}

/** Dubbo may write an IPv6 address without brackets. */
const URL_PARTS = /^(\w+):\/\/(?:[^@/]*@)?\[?([^/@[\]]+?)\]?:(\d+)\/([^?]*)(?:\?(.*))?$/s
/** Parameters that become the instance's metadata, for routing rules and retries. */
const KEPT = ['application', 'group', 'version', 'release', 'idempotent']
/** Dubbo's default limit on the body of a dubbo:// message, in bytes. */
const PAYLOAD_DEFAULT = String(8 * 1024 * 1024)
/** Triple sends the group and the version as HTTP/2 headers. */
const HEADER_VALUE = /^(?:[!-~](?:[ -~]*[!-~])?)?$/
const WEIGHT_DEFAULT = 100

/** Parses the name of a provider's znode. Undefined if it is malformed. */
export function parseProviderName(name: string): Export | undefined {
  let url: string
  try {
    // Java's `URLEncoder` writes a space as `+`.
    url = decodeURIComponent(name.replaceAll('+', ' '))
  } catch {
    return undefined
  }
  const [, protocol, host, port, path, query = ''] = URL_PARTS.exec(url) ?? []
  if (protocol === undefined) return undefined
  // Dubbo does not escape the values a second time.
  const params = Object.fromEntries(query.split('&').map((pair) => pair.split(/=(.*)/s, 2)))
  return { protocol, host: host!, port: Number(port), path: path!, params }
}

/** The name of a provider's znode without its login and its parameters, which may hold secrets. */
export function shownProviderName(name: string): string {
  return name.replace(/(?:%3F|\?).*/is, '').replace(/^.*(?:%40|@)/s, '')
}

/** Returns the reason why fenbu cannot call an export, or undefined if it can. */
export function whyUncallable({
  protocol,
  params: { group = '', version = '' },
}: Export): string | undefined {
  if (protocol === 'dubbo') return undefined
  if (protocol !== 'tri') return `the protocol ${protocol}:// is not supported`
  const isSendable = HEADER_VALUE.test(group) && HEADER_VALUE.test(version)
  return isSendable ? undefined : 'Triple needs a group and a version in printable ASCII'
}

/** Returns no instance for an export that is disabled or cannot be called. */
export function instanceOf(service: string, found: Export): Instance[] {
  const { protocol, host, port, path, params } = found
  const { group = '', version = '' } = params
  if (whyUncallable(found) !== undefined) return []
  if (params['enabled'] === 'false' || params['disabled'] === 'true') return []
  const metadata: Record<string, string> = { protocol, ...(path && path !== service && { path }) }
  for (const key of KEPT) if (params[key]) metadata[key] = params[key]
  if (params[DUBBO_TAG]) metadata['tag'] = params[DUBBO_TAG]
  const token = announcedToken(params[TOKEN])
  if (token !== undefined) metadata[TOKEN_METADATA] = token
  // A simplified URL has no `interface`, and leaves out `payload` even if it is set.
  const payload = params['payload'] ?? (params['interface'] && PAYLOAD_DEFAULT)
  if (protocol === 'dubbo' && payload) metadata['payload'] = payload
  return [
    {
      id: [formatAddress({ host, port }), group, version].join('/'),
      service,
      host,
      port,
      version: fromDubboVersion(version),
      group: group || 'default',
      weight: weightOf(params['weight'], found.weightFactor),
      zone: params['zone'] ?? '',
      state: 'up',
      registeredMs: Number(params['timestamp'] ?? 0),
      metadata,
    },
  ]
}

/** As in Dubbo, a negative weight counts as 0. */
function weightOf(text: string | undefined, factor = 1): number {
  const given = Math.round(Number(text || WEIGHT_DEFAULT))
  const weight = Number.isNaN(given) ? WEIGHT_DEFAULT : given
  if (weight <= 0 || factor === 0) return 0
  return Math.min(Math.max(1, Math.round(weight * factor)), WEIGHT_MAX)
}

/** The parameters that an own instance announces. Without a serialization, Java consumers send Hessian 2. */
export function paramsOf(instance: Instance, app: string | undefined): Readonly<Record<string, string>> {
  const { service, group, zone, metadata } = instance
  const params = {
    application: app,
    interface: service,
    side: 'provider',
    group: group === 'default' ? undefined : group,
    version: toDubboVersion(instance.version),
    weight: String(instance.weight),
    timestamp: String(instance.registeredMs),
    zone,
    idempotent: metadata['idempotent'],
    [DUBBO_TAG]: metadata['tag'],
    [TOKEN]: metadata[TOKEN_METADATA],
  }
  return Object.fromEntries(Object.entries(params).filter(([, value]) => value)) as Record<string, string>
}

/** The name of an own instance's znode. */
export function providerName(instance: Instance, app: string | undefined): string {
  const query = Object.entries(paramsOf(instance, app)).map(
    ([key, value]) => `${key}=${value.replaceAll('&', '%26')}`,
  )
  return encodeURIComponent(`tri://${formatAddress(instance)}/${instance.service}?${query.join('&')}`)
}
