import { urlOption, withoutCredentials } from '../base/index.ts'
import { cliError } from './errors.ts'

/** Where RabbitMQ's management plugin listens, and what a user of a new broker is called. */
export const MANAGEMENT_URL_DEFAULT = 'http://guest:guest@127.0.0.1:15672'

/**
 * A list of the management API at `url`, whose name and password are sent as it wants them. Rejects with
 * `CLI_MANAGEMENT_FAILED`, `CLI_ARGUMENT_INVALID`.
 */
export async function listOf<Item>(given: string, what: string, timeoutMs: number): Promise<readonly Item[]> {
  const url = urlOption('--management', given)
  const target = URL.canParse(url) ? new URL(url) : undefined
  if (target === undefined || !/^https?:$/.test(target.protocol))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--management ${withoutCredentials(url)}: write for example ${MANAGEMENT_URL_DEFAULT}`,
    )
  const login = [target.username, target.password].map(decodeURIComponent).join(':')
  const authorization = `Basic ${Buffer.from(login).toString('base64')}`
  const failed = (why: string, cause?: unknown): Error =>
    cliError('CLI_MANAGEMENT_FAILED', `${target.origin} gave no ${what}: ${why}`, { cause })
  let response: Response
  try {
    response = await fetch(new URL(`/api/${what}`, target.origin), {
      headers: { authorization },
      redirect: 'error',
      signal: AbortSignal.timeout(timeoutMs),
    })
  } catch (cause) {
    throw failed(`it did not answer within ${timeoutMs} ms, or nobody listens there`, cause)
  }
  if (!response.ok) throw failed(`${response.status} ${(await response.text()).slice(0, 200)}`)
  return (await response.json()) as readonly Item[]
}
