import { runWithTimeout, shownError } from '../../base/index.ts'
import { type Address, formatAddress, peerTimers, type TlsOptions, tlsFaultOf } from '../../host/index.ts'
import { httpAccessReason, withAccessReason } from '../access-reason.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineError } from '../errors.ts'
import { HttpClient, readText } from '../http-client.ts'
import { noAnswerWithin } from '../time-limit.ts'
import { CALL_TIMEOUT_MS } from './connection.ts'
import type { NacosLogin } from './url.ts'

/** Each in the order of Nacos 3 and Nacos 2. */
const LOGIN_PATHS = ['/nacos/v3/auth/user/login', '/nacos/v1/auth/users/login']
const STATE_PATHS = ['/nacos/v3/admin/core/state', '/nacos/v1/console/server/state']
/** The statuses of a path that this version does not have. */
const UNKNOWN_PATH = [404, 410, 501]
/** Nacos 2.5.1 answers an unknown user with the status 500, and Nacos 3.0.3 a wrong password, without a message. */
const WRONG_LOGIN = /user .*not found|No message available/i
const MESSAGE_LENGTH_MAX = 200

/** The two requests that Nacos takes only at its HTTP port. */
export class NacosHttpApi {
  readonly #url: string
  readonly #client: HttpClient

  constructor(url: string, tls: TlsOptions | undefined) {
    this.#url = url
    this.#client = new HttpClient(tls)
  }

  /** Returns an access token. Fails with `ENGINE_REFUSED` or `ENGINE_UNREACHABLE`. */
  async logIn(server: Address, login: NacosLogin): Promise<string> {
    const { status, text } = await this.#send(server, LOGIN_PATHS, new URLSearchParams({ ...login }), {})
    const token = status === 200 ? textIn(text, 'accessToken') : undefined
    if (token !== undefined) return token

    const answer = `${text.trim().slice(0, MESSAGE_LENGTH_MAX)} (HTTP status ${status})`
    if (status === 401 || status === 403 || (status === 500 && WRONG_LOGIN.test(text)))
      throw withAccessReason(
        engineError('ENGINE_REFUSED', `${this.#url} refuses the login: ${answer}`),
        'wrong-password',
      )
    const message = `${this.#url} did not answer the login with a token: ${answer}`
    throw withAccessReason(engineError('ENGINE_UNREACHABLE', message), httpAccessReason(status, text))
  }

  /** Undefined if the server does not tell it. Fails with `ENGINE_UNREACHABLE`. */
  async version(server: Address, options: EngineCallOptions): Promise<string | undefined> {
    return textIn((await this.#send(server, STATE_PATHS, undefined, options)).text, 'version')
  }

  close(): void {
    this.#client.close()
  }

  /** Returns the answer at the first path that the server has. */
  async #send(
    server: Address,
    paths: readonly string[],
    body: URLSearchParams | undefined,
    { signal, timeoutMs = CALL_TIMEOUT_MS }: EngineCallOptions,
  ): Promise<{ readonly status: number; readonly text: string }> {
    const host = formatAddress(server)
    // These requests are hours apart.
    const request = { method: body ? 'POST' : 'GET', host, headers: { connection: 'close' }, body } as const
    const bounds = { signal, timeoutMs, timedOut: () => noAnswerWithin(timeoutMs) }

    try {
      return await runWithTimeout(peerTimers, bounds, async (limit) => {
        let answer = { status: 0, text: '' }
        for (const path of paths) {
          const response = await this.#client.send({ ...request, path, signal: limit })
          answer = { status: response.statusCode ?? 0, text: await readText(response) }
          if (!UNKNOWN_PATH.includes(answer.status)) break
        }
        return answer
      })
    } catch (cause) {
      signal?.throwIfAborted()
      // The usual advice, to leave out TLS, would send the password in clear text.
      if (tlsFaultOf(cause) === 'tls-unsupported') {
        const refusal = `${this.#url} has no TLS at its HTTP port ${host}; set server.ssl.enabled`
        throw withAccessReason(engineError('ENGINE_REFUSED', refusal), 'plain-login-port')
      }

      const message = `${this.#url} did not answer at its HTTP port ${host}: ${shownError(cause)}`
      throw engineError('ENGINE_UNREACHABLE', message, { cause })
    }
  }
}

/** Returns a text field of a JSON answer, which Nacos 3 may wrap in `data`. */
function textIn(json: string, name: string): string | undefined {
  try {
    const answer = JSON.parse(json)
    const value: unknown = answer[name] ?? answer.data?.[name]
    return typeof value === 'string' ? value : undefined
  } catch {
    // The caller reports the answer as it is.
    return undefined
  }
}
