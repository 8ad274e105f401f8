import type { Address } from '../../host/index.ts'
import { invalidEngineUrl } from '../engine-url.ts'
import { parseHosts } from '../hosts.ts'
import { namespaceOf } from '../namespace.ts'

const PARTS = /^[a-z]+:\/\/(?:([^/?#]*)@)?([^/?#]*)(?:\/([^?#]*))?(?:\?([^#]*))?/i
const PORT_DEFAULT = 6379
const SENTINEL_PORT_DEFAULT = 26_379
const TOPOLOGY_PARAMETERS = ['sentinel', 'sentinelUsername', 'sentinelPassword', 'cluster', 'namespace']

/** The parts of a Redis URL that fenbu interprets. The URL of a single server is passed to the driver as it is. */
export interface RedisUrl {
  /** The namespace with a colon behind it, or empty. */
  readonly keyPrefix: string
  /** Undefined for a single server. */
  readonly topology: RedisTopology | undefined
}

/** Sentinels, or seed nodes of a Redis Cluster. */
export interface RedisTopology {
  readonly hosts: readonly Address[]
  /** Undefined for a cluster. */
  readonly sentinel:
    | { readonly name: string; readonly sentinelUsername?: string; readonly sentinelPassword?: string }
    | undefined
  /** Options of the connections to the data servers. */
  readonly server: { readonly username?: string; readonly password?: string; readonly db: number }
}

/** Throws `ENGINE_URL_INVALID` or `HOST_ADDRESS_INVALID`. */
export function parseRedisUrl(url: string): RedisUrl {
  const [, userInfo = '', hosts = '', path = '', query = ''] = PARTS.exec(url) ?? []
  const parameters = new URLSearchParams(query)
  const namespace = namespaceOf(url, parameters.get('namespace') ?? '')
  const keyPrefix = namespace && `${namespace}:`
  if (keyPrefix && parameters.has('keyPrefix'))
    throw invalidEngineUrl(url, 'it has both namespace and keyPrefix; keep one of them')
  if (parameters.has('sentinel') || parameters.has('cluster'))
    return { keyPrefix, topology: topologyOf(url, userInfo, hosts, path, parameters) }
  // Independent servers would each hold their own data, so several hosts need a topology.
  if (hosts.includes(','))
    throw invalidEngineUrl(url, 'several hosts need ?sentinel=<name of the primary> or ?cluster=true')
  return { keyPrefix, topology: undefined }
}

/** Throws `ENGINE_URL_INVALID` if the path is not a database number. */
export function checkRedisDatabase(url: string): void {
  if (!/^\d*\/?$/.test(PARTS.exec(url)?.[3] ?? ''))
    throw invalidEngineUrl(
      url,
      'the path must be a database number; for a namespace write ?namespace=shop, and to keep the locks, ids and sessions of this URL, leave the path out',
    )
}

function topologyOf(
  url: string,
  userInfo: string,
  hosts: string,
  path: string,
  parameters: URLSearchParams,
): RedisTopology {
  const unknown = [...parameters.keys()].some((name) => !TOPOLOGY_PARAMETERS.includes(name))
  if (unknown)
    throw invalidEngineUrl(url, `a parameter is unknown; allowed: ${TOPOLOGY_PARAMETERS.join(', ')}`)
  const { sentinel: name, cluster, sentinelUsername, sentinelPassword } = Object.fromEntries(parameters)
  if (name === undefined ? cluster !== 'true' : name === '' || cluster !== undefined)
    throw invalidEngineUrl(url, 'write either ?sentinel=<name of the primary> or ?cluster=true')
  if (!(name === undefined ? /^0?$/ : /^\d{0,9}$/).test(path))
    throw invalidEngineUrl(url, 'the path must be a database number, and a cluster has only database 0')
  const [, username, password] = /^([^:]*):?(.*)$/s.exec(userInfo)!.map(decodeURIComponent)
  return {
    hosts: parseHosts(hosts, name === undefined ? PORT_DEFAULT : SENTINEL_PORT_DEFAULT),
    sentinel:
      name === undefined
        ? undefined
        : {
            name,
            ...(sentinelUsername && { sentinelUsername }),
            ...(sentinelPassword && { sentinelPassword }),
          },
    server: { ...(username && { username }), ...(password && { password }), db: Number(path) },
  }
}
