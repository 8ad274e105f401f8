import { once } from 'node:events'
import { get as httpGet, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { text } from 'node:stream/consumers'
import {
  isFenbuError,
  parseExactJson,
  runWithTimeout,
  urlOption,
  withoutCredentials,
} from '../../base/index.ts'
import { formatAddress, nodeTimers } from '../../host/index.ts'
import { parseMqUrl } from '../../mq/client/internal.ts'
import { cliError } from '../cli-errors.ts'

export interface ManagementOptions {
  readonly timeoutMs: number
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>> | undefined
  readonly signal?: AbortSignal | undefined
  /** The HTTP statuses that are no failure. Default: 200. The reply to a 400 or 404 is undefined. */
  readonly statuses?: readonly number[]
  /** The index of the host that is asked first, modulo their number. Default: 0. */
  readonly firstHost?: number
}

type Query = Readonly<Record<string, string>>

/** RabbitMQ answers an unknown path that contains `%2F` with 400. */
const NO_SUCH_PATH = [400, 404]

/** RabbitMQ's management port with its default user, and the default server of the other `fenbu mq` commands. */
export const DEFAULT_URLS = {
  managementPort: 'http://guest:guest@127.0.0.1:15672',
  server: 'fenbu://127.0.0.1:7430',
}

/**
 * Fetches a list from the management API at an HTTP URL, which may have a path prefix, or at the main port of a fenbu server.
 * Rejects with `CLI_MANAGEMENT_FAILED` or `CLI_ARGUMENT_INVALID`.
 */
export async function fetchManagement<Reply>(
  given: string,
  what: string,
  options: ManagementOptions,
  query: Query,
): Promise<Reply> {
  const { origins, login, prefix } = endpointOf(urlOption('the management API', given), options)
  if (prefix) {
    // Releases ignored the path, so a URL with another path than the broker's prefix still has to work.
    const statuses = [...(options.statuses ?? [200]), ...NO_SUCH_PATH]
    const reply = await fetchFrom<Reply | undefined>(
      origins[0] + prefix,
      login,
      what,
      { ...options, statuses },
      query,
    )
    if (reply !== undefined) return reply
  }
  for (const origin of origins.slice(0, -1))
    try {
      return await fetchFrom<Reply>(origin, login, what, options, query)
    } catch (error) {
      if (!isPortClosed(error)) throw error
    }
  return await fetchFrom<Reply>(origins.at(-1)!, login, what, options, query)
}

function endpointOf(
  url: string,
  { tls, firstHost = 0 }: ManagementOptions,
): { readonly origins: readonly string[]; readonly login: string; readonly prefix?: string } {
  if (/^(?:fenbu|amqps?):/i.test(url)) {
    const { hosts, user, password, isSecure, parameters } = parseMqUrl(url)
    if (parameters.tls)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        'the management API does not use the TLS parameters of a broker URL; use --tls-…',
      )
    const scheme = isSecure || tls !== undefined ? 'https' : 'http'
    const login = user === undefined ? 'guest:guest' : `${user}:${password}`
    const inTurn = hosts.map((_, at) => hosts[(firstHost + at) % hosts.length]!)
    return { origins: inTurn.map((host) => `${scheme}://${formatAddress(host)}`), login }
  }
  const target = URL.canParse(url) ? new URL(url) : undefined
  if (target === undefined || !/^https?:$/.test(target.protocol))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${withoutCredentials(url)} is not an HTTP URL or a fenbu server; use one such as ${DEFAULT_URLS.managementPort} or ${DEFAULT_URLS.server}`,
    )
  return {
    origins: [target.origin],
    prefix: target.pathname.replace(/(?:\/api(?:\/.*)?|\/)$/, ''),
    login: [target.username, target.password].map(decodeURIComponent).join(':'),
  }
}

async function fetchFrom<Reply>(
  origin: string,
  login: string,
  what: string,
  options: ManagementOptions,
  query: Query,
): Promise<Reply> {
  const { timeoutMs, tls, signal: stopped, statuses = [200] } = options
  const failed = (why: string, cause?: unknown): Error =>
    cliError('CLI_MANAGEMENT_FAILED', `cannot list the ${what} of ${origin}: ${why}`, { cause })
  const timedOut = (): Error =>
    failed(`no complete response within ${timeoutMs} ms; a long list needs a higher --timeout-ms`)
  const { status, body } = await runWithTimeout(
    nodeTimers,
    { timeoutMs, timedOut, signal: stopped },
    async (signal) => {
      try {
        const list = new URL(`${origin}/api/${what}?${new URLSearchParams(query)}`)
        // Not `fetch`, which cannot be given certificates.
        const get = list.protocol === 'https:' ? httpsGet : httpGet
        const request = get(list, { ...tls, auth: login, agent: false, signal })
        // After the response has begun, its stream reports the error.
        request.on('error', () => undefined)
        const [response] = (await once(request, 'response')) as [IncomingMessage]
        return { status: response.statusCode, body: await text(response) }
      } catch (cause) {
        throw failed('the connection failed', cause)
      }
    },
  )
  if (!statuses.includes(status!)) throw failed(`${status} ${body.slice(0, 200)}`)
  if (NO_SUCH_PATH.includes(status!)) return undefined as Reply
  try {
    return parseExactJson(body, 'javascript') as Reply
  } catch (cause) {
    throw failed('the response is not JSON; check that this is the management port', cause)
  }
}

export function isPortClosed(error: unknown): boolean {
  return isFenbuError(error) && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
