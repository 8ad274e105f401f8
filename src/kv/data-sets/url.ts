import {
  FENBU_PORT_DEFAULT,
  invalidOption,
  urlOption,
  withoutCredentials,
} from '../../platform/base/index.ts'
import { type Address, parseAddress } from '../../platform/host/index.ts'
import { KEY_BYTES_MAX, NAME_BYTES_MAX } from '../../protocols/data-sets/internal.ts'

export interface FenbuUrl {
  readonly scheme: 'fenbu'
  readonly hosts: readonly Address[]
  /** `user:password`, or empty. */
  readonly credentials: string
  /** Prefix of the names of all data sets: the URL's path with a slash at its end, or empty. */
  readonly namespace: string
}

export type DataUrl = FenbuUrl | { readonly scheme: 'etcd'; readonly url: string }

const PARTS = /^(fenbu|etcd):\/\/(?:([^/?#@:]+:[^/?#@]*)@)?([^/?#@]+)(\/[^?#]*)?$/

export function parseDataUrl(given: string | URL): DataUrl {
  const url = urlOption('kv', given)
  const [, scheme, credentials = '', hosts, path = ''] = PARTS.exec(url) ?? []
  const namespace = path === '' || path === '/' ? '' : path.replace(/\/?$/, '/')
  if (hosts === undefined || Buffer.byteLength(namespace) > KEY_BYTES_MAX - NAME_BYTES_MAX)
    throw invalidOption(
      'kv',
      'url',
      withoutCredentials(url),
      'fenbu://host:port,host:port/namespace or etcd://host:port/namespace, with user:password@ in front of the hosts where needed',
    )
  if (scheme === 'etcd') return { scheme, url }
  return {
    scheme: 'fenbu',
    hosts: hosts.split(',').map((host) => parseAddress(host, FENBU_PORT_DEFAULT)),
    credentials: decodeURIComponent(credentials),
    namespace,
  }
}
