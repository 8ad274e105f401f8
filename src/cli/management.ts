import { parseExactJson, runWithTimeout, urlOption, withoutCredentials } from '../base/index.ts'
import { nodeTimers } from '../host/index.ts'
import { cliError } from './errors.ts'

/** The default port of RabbitMQ's management plugin, with the default user. */
export const MANAGEMENT_URL_DEFAULT = 'http://guest:guest@127.0.0.1:15672'

/**
 * Fetches a list from the management API. The credentials in the URL are sent with basic authentication. Rejects with
 * `CLI_MANAGEMENT_FAILED` or `CLI_ARGUMENT_INVALID`.
 */
export async function fetchList<Reply>(
  given: string,
  what: string,
  timeoutMs: number,
  query: Readonly<Record<string, string>>,
): Promise<Reply> {
  const url = urlOption('--management', given)
  const target = URL.canParse(url) ? new URL(url) : undefined
  if (target === undefined || !/^https?:$/.test(target.protocol))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--management ${withoutCredentials(url)} is not an HTTP URL; use one such as ${MANAGEMENT_URL_DEFAULT}`,
    )
  const login = [target.username, target.password].map(decodeURIComponent).join(':')
  const authorization = `Basic ${Buffer.from(login).toString('base64')}`
  const failed = (why: string, cause?: unknown): Error =>
    cliError('CLI_MANAGEMENT_FAILED', `cannot list the ${what} of ${target.origin}: ${why}`, { cause })
  const timedOut = (): Error =>
    failed(`no complete response within ${timeoutMs} ms; a long list needs a higher --timeout-ms`)
  const { response, body } = await runWithTimeout(nodeTimers, { timeoutMs, timedOut }, async (signal) => {
    try {
      const list = new URL(`/api/${what}?${new URLSearchParams(query)}`, target.origin)
      const response = await fetch(list, { headers: { authorization }, redirect: 'error', signal })
      return { response, body: await response.text() }
    } catch (cause) {
      throw failed('the connection failed', cause)
    }
  })
  if (!response.ok) throw failed(`${response.status} ${body.slice(0, 200)}`)
  try {
    return parseExactJson(body, 'javascript') as Reply
  } catch (cause) {
    throw failed('the response is not JSON; check that this is the management port', cause)
  }
}
