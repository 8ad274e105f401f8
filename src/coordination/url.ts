import { FENBU_PORT_DEFAULT, invalidOption, urlOption, withoutCredentials } from '../platform/base/index.ts'
import { type Address, formatAddress, parseAddress } from '../platform/host/index.ts'
import { isValidPath } from '../protocols/zookeeper/index.ts'
import type { Credential } from './credentials.ts'

/** A parsed `zookeeper://user:password@h1:p1,h2:p2/chroot`. */
export interface CoordinationUrl {
  readonly hosts: readonly Address[]
  /** Path of the client's root on the server. Empty without a chroot. */
  readonly chroot: string
  readonly credentials: readonly Credential[]
}

const PARTS = /^(zookeeper|fenbu):\/\/(?:([^/?#@]*)@)?([^/?#@]+)(\/[^?#]*)?$/
const ALLOWED =
  'zookeeper://host:port,host:port/chroot or fenbu://host:port, with user:password@ in front of the hosts where needed'

/** Default port for each URL scheme. */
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

/** Returns the URL with explicit ports: `fenbu://host` becomes `fenbu://host:7430`. Throws like `connect`. */
export function completeCoordinationUrl(url: string | URL): string {
  const { hosts, chroot } = parseCoordinationUrl(url)
  const [, scheme, user] = PARTS.exec(urlOption('coordination', url))!
  return `${scheme}://${user === undefined ? '' : `${user}@`}${hosts.map(formatAddress).join(',')}${chroot}`
}

/** A password with an unescaped slash parses as a host, so the error must not show it. */
function addressOf(host: string, defaultPort: number, url: string): Address {
  try {
    return parseAddress(host, defaultPort)
  } catch (error) {
    throw url.includes('@') ? invalidUrl(url) : error
  }
}

/** Decodes the percent-encoded `user:password`, such as `%40` for an at sign. */
function decodedUser(user: string, url: string): string {
  try {
    const secret = decodeURIComponent(user)
    if (secret.includes(':')) return secret
  } catch {
    // Reported below, without the possible password.
  }
  throw invalidUrl(url)
}

/** Hides everything before an at sign, which may be a password however malformed the URL is. */
function invalidUrl(url: string): Error {
  return invalidOption('coordination', 'url', withoutCredentials(url).replace(/^.*@/s, '…@'), ALLOWED)
}
