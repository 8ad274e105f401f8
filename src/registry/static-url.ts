import { isIP } from 'node:net'
import { parseAddress } from '../platform/host/index.ts'
import { byId, type Instance, pick } from './core/index.ts'
import { registryError } from './errors.ts'
import { newInstance } from './own-instance.ts'

/** `dns:`, `dns://` or gRPC's `dns:///`. In `dns:7001`, `dns` is the name of a host. */
const DNS_PREFIX = /^\s*dns:(?!\d+\s*$)(?:\/{2,3})?/i

/** Returns the entries of each service, sorted by id. An entry with a `hostName` stands for all addresses of that name. */
export function parseStaticUrl(url: string): ReadonlyMap<string, readonly Instance[]> {
  const services = new Map<string, readonly Instance[]>()
  const parts = url.slice('static:'.length).split(';')
  for (const part of parts.filter((piece) => piece !== '')) {
    const entries = parsePart(url, part)
    const service = entries[0]!.service
    const all = [...(services.get(service) ?? []), ...entries].sort(byId)
    if (new Set(all.map(({ id }) => id)).size < all.length)
      throw unreadable(url, part, 'an address is there twice')
    services.set(service, all)
  }
  return services
}

/** `order@1.2.0=host:port,dns:name:port` */
function parsePart(url: string, part: string): readonly Instance[] {
  const match = /^([^=@]+)(?:@([^=@]+))?=([^=]+)$/.exec(part)
  if (!match) throw unreadable(url, part, 'it is not service=host:port')
  const [, name, version, addresses] = match

  return addresses!.split(',').map((given) => {
    const address = given.replace(DNS_PREFIX, '')
    const isDns = address !== given
    if (isDns && address.includes('/'))
      throw unreadable(url, part, 'dns: takes only a name and a port, without a DNS server or a path')

    const { host, port } = parseAddress(address)
    const instance = newInstance({
      service: decoded(url, part, name!),
      host,
      port,
      ...(version && { version }),
    })
    const entry = {
      ...pick({ ...instance, id: `${host}:${port}`, registeredMs: 0 }),
      ...(version === undefined && { isVersionAssumed: true }),
    }
    // A final dot only turns the search domains off, and is not allowed in a TLS server name (RFC 6066 §3).
    return isDns && !isIP(host) ? { ...entry, hostName: host.replace(/\.$/, '') } : entry
  })
}

function decoded(url: string, part: string, name: string): string {
  try {
    return decodeURIComponent(name).trim()
  } catch (cause) {
    throw unreadable(url, part, 'the name is not percent-encoded', cause)
  }
}

function unreadable(url: string, part: string, why: string, cause?: unknown): Error {
  return registryError(
    'REGISTRY_URL_INVALID',
    `registry ${JSON.stringify(url)}: cannot read ${JSON.stringify(part)}, ${why}; write static:service=host:port,host:port;other=dns:name:port`,
    { cause },
  )
}
