import {
  FENBU_PORT_DEFAULT,
  invalidOption,
  jobQueueHint,
  withoutCredentials,
} from '../../platform/base/index.ts'
import { type Address, formatAddress, parseAddress } from '../../platform/host/index.ts'
import { parseUrlParameters, type UrlParameters } from './url-parameters.ts'

/** A parsed broker URL, such as `amqps://user:password@h1:5671,h2/vhost?heartbeat=30`. */
export interface MqUrl {
  readonly hosts: readonly Address[]
  readonly virtualHost: string
  /** Undefined if the URL has no user. */
  readonly user: string | undefined
  readonly password: string
  readonly isSecure: boolean
  readonly parameters: UrlParameters
  /** The normalised URL without credentials and query, for messages and status. */
  readonly shown: string
}

const FORM = /^(amqps?|fenbu):\/\/(?:([^/?#@:]*)(?::([^/?#@]*))?@)?([^/?#@]+)(?:\/([^?#]*))?(?:\?([^#@]*))?$/i
const ALLOWED = 'amqp://user:password@host:port,host:port/virtual-host, amqps://… or fenbu://host:port'

/** Default port of each scheme. */
const PORT_DEFAULTS: Readonly<Record<string, number>> = {
  amqp: 5672,
  amqps: 5671,
  fenbu: FENBU_PORT_DEFAULT,
}

/**
 * Parses a broker URL. User, password and virtual host are percent-encoded. The path of a `fenbu:` URL is the
 * coordination chroot, so its virtual host is always `/`; use `amqp:` for another. Throws `OPTION_INVALID` and
 * `HOST_ADDRESS_INVALID`.
 */
export function parseMqUrl(url: string): MqUrl {
  const match = FORM.exec(String(url))
  // The URL may contain a password.
  if (!match)
    throw invalidOption(
      'mq',
      'url',
      withoutCredentials(String(url)),
      `${ALLOWED}${jobQueueHint(String(url))}`,
    )
  const scheme = match[1]!.toLowerCase()
  const hosts = match[4]!.split(',').map((host) => addressOf(host, PORT_DEFAULTS[scheme], url))
  const path = scheme === 'fenbu' ? '' : (match[5] ?? '')
  return {
    hosts,
    virtualHost: path === '' ? '/' : decoded(path),
    user: match[2] === undefined ? undefined : decoded(match[2]),
    password: decoded(match[3] ?? ''),
    isSecure: scheme === 'amqps',
    parameters: parseUrlParameters(queryPairs(match[6] ?? '')),
    shown: `${scheme}://${hosts.map(formatAddress).join(',')}${path === '' ? '' : `/${path}`}`,
  }
}

/** A password with an unescaped `/` is parsed as a host, and must not appear in the error. */
function addressOf(host: string, defaultPort: number | undefined, url: string): Address {
  try {
    return parseAddress(host, defaultPort)
  } catch (error) {
    throw url.includes('@') ? invalidOption('mq', 'url', withoutCredentials(url), ALLOWED) : error
  }
}

/** Not `URLSearchParams`, which would turn a `+` in a path or password into a space. */
function queryPairs(query: string): readonly (readonly [string, string])[] {
  const pairs = query.split('&').filter((pair) => pair !== '')
  return pairs.map((pair) => {
    const [name = '', ...value] = pair.split('=')
    return [decoded(name), decoded(value.join('='))]
  })
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw invalidOption('mq', 'url', '(invalid percent-encoding)', `${ALLOWED}, with % written %25`)
  }
}
