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
  /** The HTTP statuses that carry the wanted reply. Default: 200. */
  readonly statuses?: readonly number[]
}

type Query = Readonly<Record<string, string>>

/** RabbitMQ's management port with its default user, and the default server of the other `fenbu mq` commands. */
export const DEFAULT_URLS = {
  managementPort: 'http://guest:guest@127.0.0.1:15672',
  server: 'fenbu://127.0.0.1:7430',
}

/**
 * Fetches a list from the management API at an HTTP URL, or at the main port of a fenbu server. Rejects with
 * `CLI_MANAGEMENT_FAILED` or `CLI_ARGUMENT_INVALID`.
 */
export async function fetchManagement<Reply>(
  given: string,
  what: string,
  options: ManagementOptions,
  query: Query,
): Promise<Reply> {
  const { origins, login } = endpointOf(urlOption('the management API', given), options)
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
  { tls }: ManagementOptions,
): { readonly origins: readonly string[]; readonly login: string } {
  if (/^(?:fenbu|amqps?):/i.test(url)) {
    const { hosts, user, password, isSecure, parameters } = parseMqUrl(url)
    if (parameters.tls)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        'the management API does not use the TLS parameters of a broker URL; use --tls-…',
      )
    const scheme = isSecure || tls !== undefined ? 'https' : 'http'
    const login = user === undefined ? 'guest:guest' : `${user}:${password}`
    return { origins: hosts.map((host) => `${scheme}://${formatAddress(host)}`), login }
  }
  const target = URL.canParse(url) ? new URL(url) : undefined
  if (target === undefined || !/^https?:$/.test(target.protocol))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${withoutCredentials(url)} is not an HTTP URL or a fenbu server; use one such as ${DEFAULT_URLS.managementPort} or ${DEFAULT_URLS.server}`,
    )
  return {
    origins: [target.origin],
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
        const list = new URL(`/api/${what}?${new URLSearchParams(query)}`, origin)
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
  try {
    return parseExactJson(body, 'javascript') as Reply
  } catch (cause) {
    throw failed('the response is not JSON; check that this is the management port', cause)
  }
}

export function isPortClosed(error: unknown): boolean {
  return isFenbuError(error) && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
