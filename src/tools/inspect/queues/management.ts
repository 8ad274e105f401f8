import { once } from 'node:events'
import { get as httpGet, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { text } from 'node:stream/consumers'
import { parseMqUrl } from '../../../mq/internal.ts'
import {
  isFenbuError,
  parseExactJson,
  runWithTimeout,
  urlOption,
  withoutCredentials,
} from '../../../platform/base/index.ts'
import { httpAccessReason, withAccessReason } from '../../../platform/engines/index.ts'
import {
  type AttemptOptions,
  formatAddress,
  nodeTimers,
  nodeUnrefTimers,
  ServerSelector,
} from '../../../platform/host/index.ts'
import { cliError } from '../cli-errors.ts'

export interface ManagementOptions {
  readonly timeoutMs: number
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>> | undefined
  readonly signal?: AbortSignal | undefined
  /** The HTTP statuses that are no failure. Default: 200. */
  readonly statuses?: readonly number[]
}

type Query = Readonly<Record<string, string>>

interface ListRequest {
  readonly login: string
  readonly what: string
  readonly query: Query
  readonly options: ManagementOptions
}

/** A response whose headers have arrived. */
interface ListResponse {
  readonly origin: string
  readonly status: number
  readonly body: Promise<string>
}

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
  const request = { login, what, query, options }
  // Only an HTTP URL has a prefix, which may be empty.
  const response = prefix === undefined ? firstResponse(origins, request) : send(origins[0] + prefix, request)
  return await replyOf<Reply>(await response, request)
}

/**
 * Selects a fenbu server with the request itself, because its main port serves one request for each connection. A refused
 * password is a response too, so no other server is tried with it.
 */
function firstResponse(origins: readonly string[], request: ListRequest): Promise<ListResponse> {
  return new ServerSelector(origins, nodeUnrefTimers).select({
    signal: request.options.signal,
    attempt: async (origin, attempt) => {
      const response = await send(origin, request, attempt)
      // A member that cannot reach the broker answers 503. So does the health check of a broker that serves with an alarm.
      if (response.status !== 503 || (await response.body).includes('"alarms"')) return response
      throw failure(origin, request, `the broker is not serving: 503 ${(await response.body).slice(0, 200)}`)
    },
    // The attempt's signal has aborted the request.
    close: () => undefined,
  })
}

function endpointOf(
  url: string,
  { tls }: ManagementOptions,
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
    prefix: target.pathname.replace(/(?:\/api(?:\/.*)?|\/)$/, ''),
    login: [target.username, target.password].map(decodeURIComponent).join(':'),
  }
}

function send(origin: string, request: ListRequest, attempt?: AttemptOptions): Promise<ListResponse> {
  const { login, what, query, options } = request
  const { timeoutMs, tls } = options
  const timedOut = (): Error =>
    failure(
      origin,
      request,
      `no complete response within ${timeoutMs} ms; a long list needs a higher --timeout-ms`,
    )

  return new Promise((resolve, reject) => {
    const limits = { timeoutMs, timedOut, signal: options.signal }
    const body: Promise<string> = runWithTimeout(nodeTimers, limits, async (signal) => {
      try {
        const list = new URL(`${origin}/api/${what}?${new URLSearchParams(query)}`)
        // Not `fetch`, which cannot be given certificates.
        const get = list.protocol === 'https:' ? httpsGet : httpGet
        const sent = get(list, { ...tls, auth: login, agent: false, signal, lookup: attempt?.lookup })
        attempt?.signal.addEventListener('abort', () => sent.destroy())
        // After the response has begun, its stream reports the error.
        sent.on('error', () => undefined)
        const [response] = (await once(sent, 'response')) as [IncomingMessage]
        resolve({ origin, status: response.statusCode!, body })
        return await text(response)
      } catch (cause) {
        throw failure(origin, request, 'the connection failed', cause)
      }
    })
    body.catch(reject)
  })
}

async function replyOf<Reply>(response: ListResponse, request: ListRequest): Promise<Reply> {
  const { origin, status } = response
  const { statuses = [200] } = request.options
  const body = await response.body
  if (!statuses.includes(status))
    throw withAccessReason(
      failure(origin, request, `${status} ${body.slice(0, 200)}`),
      httpAccessReason(status, body),
    )
  try {
    return parseExactJson(body, 'javascript') as Reply
  } catch (cause) {
    throw failure(origin, request, 'the response is not JSON; check that this is the management port', cause)
  }
}

function failure(origin: string, { what }: ListRequest, why: string, cause?: unknown): Error {
  return cliError('CLI_MANAGEMENT_FAILED', `cannot list the ${what} of ${origin}: ${why}`, { cause })
}

export function isPortClosed(error: unknown): boolean {
  return isFenbuError(error) && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
