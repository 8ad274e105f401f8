import {
  FENBU_PORT_DEFAULT,
  invalidOption,
  normalizeUrl,
  urlOption,
  withoutCredentials,
} from '../../base/index.ts'
import { type Address, formatAddress, parseAddress } from '../../host/index.ts'
import { isValidPath } from '../core/index.ts'
import type { Credential } from './credentials.ts'

/** Where `zookeeper://user:password@h1:p1,h2:p2/chroot` points. */
export interface CoordinationUrl {
  readonly hosts: readonly Address[]
  /** The server's path of the client's root; empty for none. */
  readonly chroot: string
  readonly credentials: readonly Credential[]
}

const PARTS = /^(zookeeper|fenbu):\/\/(?:([^/?#@]*)@)?([^/?#@]+)(\/[^?#]*)?$/
const ALLOWED =
  'zookeeper://host:port,host:port/chroot or fenbu://host:port, with user:password@ in front of the hosts where needed'

/** The port of a host that names none, by the scheme of the URL: where those servers listen unless told otherwise. */
const PORT_DEFAULTS: Readonly<Record<'zookeeper' | 'fenbu', number>> = {
  zookeeper: 2181,
  fenbu: FENBU_PORT_DEFAULT,
}

export function parseCoordinationUrl(given: string | URL): CoordinationUrl {
  const url = urlOption('coordination', given)
  const [, scheme, user, hosts, path = ''] = PARTS.exec(url) ?? []
  const chroot = path.replace(/\/$/, '')
  if (hosts === undefined || (chroot !== '' && !isValidPath(chroot))) throw invalidUrl(url)
  const defaultPort = PORT_DEFAULTS[scheme as keyof typeof PORT_DEFAULTS]
  return {
    hosts: hosts.split(',').map((host) => addressOf(host, defaultPort, url)),
    chroot,
    credentials: user === undefined ? [] : [{ scheme: 'digest', secret: decodedUser(user, url) }],
  }
}

/** The same URL with every port: `fenbu://host` is `fenbu://host:7430`. Throws as `connect` does. */
export function completeCoordinationUrl(url: string): string {
  const { hosts, chroot } = parseCoordinationUrl(url)
  const [, scheme, user] = PARTS.exec(normalizeUrl(url))!
  return `${scheme}://${user === undefined ? '' : `${user}@`}${hosts.map(formatAddress).join(',')}${chroot}`
}

/** With an unwritten `%2F` in it, a password looks like a host. */
function addressOf(host: string, defaultPort: number, url: string): Address {
  try {
    return parseAddress(host, defaultPort)
  } catch (error) {
    throw url.includes('@') ? invalidUrl(url) : error
  }
}

/** Signs that mean something in a URL are written as in all URLs: `%40` for an at sign. */
function decodedUser(user: string, url: string): string {
  try {
    const secret = decodeURIComponent(user)
    if (secret.includes(':')) return secret
  } catch {
    // Named below, without what may be a password.
  }
  throw invalidUrl(url)
}

/** Everything in front of an at sign may be a password, however wrong the URL is. */
function invalidUrl(url: string): Error {
  return invalidOption('coordination', 'url', withoutCredentials(url).replace(/^.*@/s, '…@'), ALLOWED)
}
