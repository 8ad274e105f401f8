import { withoutCredentials } from '../../base/index.ts'
import type { Address } from '../../host/index.ts'
import { engineUrl, invalidEngineUrl } from '../engine-url.ts'
import { parseHosts } from '../hosts.ts'
import { GRPC_PORT_OFFSET, grpcAddressOf, NACOS_PORT_DEFAULT } from './ports.ts'

const PORT_MAX = 65_535

const SYNTAX = 'write nacos://user:password@host:port,host:port/namespace?group=name'
const PARTS = /^nacos:\/\/(?:([^/?#]*)@)?([^/?#@]+)(?:\/([^/?#]*)\/?)?(?:\?([^#]*))?$/
/** The server's own rules. */
const NAMESPACE = /^[\w-]{1,64}$/
const GROUP = /^[\w.:-]{1,128}$/
const CLUSTER = /^[0-9a-zA-Z-]{1,64}$/
const PARAMETERS = ['group', 'namespace', 'cluster']

export interface NacosLogin {
  readonly username: string
  readonly password: string
}

export interface NacosUrl {
  /** Without credentials. */
  readonly shown: string
  /** With their HTTP ports. */
  readonly hosts: readonly Address[]
  readonly login: NacosLogin | undefined
  /** The id of the namespace. */
  readonly namespace: string
  readonly group: string
  /** The cluster in which instances are registered. Consumers read all clusters. */
  readonly cluster: string
}

/** Also accepts `?namespace=`, as Dubbo writes it. Throws `ENGINE_URL_INVALID` and `HOST_ADDRESS_INVALID`. */
export function parseNacosUrl(given: string): NacosUrl {
  const [, userInfo, hostList, path, query = ''] = PARTS.exec(engineUrl(given)) ?? []
  const invalid = (reason: string): Error => invalidEngineUrl(given, reason)
  if (hostList === undefined) throw invalid(SYNTAX)

  const hosts = parseHosts(hostList, NACOS_PORT_DEFAULT)
  if (hosts.some((host) => grpcAddressOf(host).port > PORT_MAX))
    throw invalid(`the port is too large, because gRPC uses the port plus ${GRPC_PORT_OFFSET}`)

  const parameters = new URLSearchParams(query)
  if ([...parameters.keys()].some((name) => !PARAMETERS.includes(name)))
    throw invalid(`it has a parameter other than group, namespace and cluster; ${SYNTAX}`)
  const only = (name: string, values: readonly (string | undefined)[]): string | undefined => {
    const distinct = [...new Set(values.filter(Boolean))]
    if (distinct.length > 1) throw invalid(`it names more than one ${name}`)
    return distinct[0]
  }

  const namespace = only('namespace', [path, ...parameters.getAll('namespace')]) ?? 'public'
  if (!NAMESPACE.test(namespace))
    throw invalid('the namespace is invalid; write its id, which has up to 64 letters, digits, _ and -')
  const group = only('group', parameters.getAll('group')) ?? 'DEFAULT_GROUP'
  if (!GROUP.test(group))
    throw invalid('the group is invalid; allowed: up to 128 letters, digits, _, -, . and :')
  const cluster = only('cluster', parameters.getAll('cluster')) ?? 'DEFAULT'
  if (!CLUSTER.test(cluster)) throw invalid('the cluster is invalid; allowed: up to 64 letters, digits and -')

  const [, username, password] = /^([^:]+):(.+)$/s.exec(userInfo ?? '') ?? []
  const hasLogin = username !== undefined && password !== undefined
  // A template with empty variables leaves `:@`.
  if (!hasLogin && !/^:?$/.test(userInfo ?? '')) throw invalid('write the login as user:password@')
  const login = hasLogin
    ? { username: decodeURIComponent(username), password: decodeURIComponent(password) }
    : undefined

  return { shown: withoutCredentials(given), hosts, login, namespace, group, cluster }
}
