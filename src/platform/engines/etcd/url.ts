import { withoutCredentials } from '../../base/index.ts'
import { formatAddress } from '../../host/index.ts'
import { engineUrl } from '../engine-url.ts'
import { engineError } from '../errors.ts'
import { parseHosts } from '../hosts.ts'
import { namespaceOf } from '../namespace.ts'

const PORT_DEFAULT = 2379
const PARTS = /^etcd:\/\/(?:([^/?#@:]+):([^/?#@]*)@)?([^/?#@]+)(\/[^?#]*)?$/

export interface EtcdUser {
  readonly name: string
  readonly password: string
}

export interface EtcdUrl {
  /** Each as `host:port`. */
  readonly hosts: readonly string[]
  readonly user: EtcdUser | undefined
  /** Empty if the URL has none. */
  readonly namespace: string
}

/** Parses `etcd://user:password@host:port,host:port/namespace`. */
export function parseEtcdUrl(url: string): EtcdUrl {
  const [, name, password, hosts, path] = PARTS.exec(engineUrl(url)) ?? []
  if (hosts === undefined)
    throw engineError(
      'ENGINE_URL_INVALID',
      `${withoutCredentials(url)} cannot be understood; write etcd://user:password@host:port,host:port/namespace`,
    )
  return {
    hosts: parseHosts(hosts, PORT_DEFAULT).map(formatAddress),
    user:
      name === undefined
        ? undefined
        : { name: decodeURIComponent(name), password: decodeURIComponent(password ?? '') },
    namespace: namespaceOf(url, path),
  }
}
