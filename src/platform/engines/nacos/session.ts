import { abortable, isFenbuError, shownError } from '../../base/index.ts'
import type { Address } from '../../host/index.ts'
import { withAccessReason } from '../access-reason.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineError } from '../errors.ts'
import { TimeLimitError } from '../time-limit.ts'
import type { AccessToken } from './access-token.ts'
import type { NacosConnection } from './connection.ts'
import type { NacosMessage } from './payload.ts'
import type { Subscriptions } from './subscriptions.ts'
import type { NacosUrl } from './url.ts'

/** The error codes of `NacosException` that a client acts on. */
export const ERROR_CODE = {
  unregistered: 301,
  noHandler: 302,
  invalid: 400,
  noRight: 403,
  server: 500,
} as const
const REFUSALS: readonly unknown[] = [ERROR_CODE.noHandler, ERROR_CODE.invalid, ERROR_CODE.noRight]

/** A missing permission has the same code as a missing or expired token, so only the message tells them apart. */
const NO_PERMISSION = /authorization failed|authority failed|permission/i
const MESSAGE_LENGTH_MAX = 300

export interface NacosRequest extends NacosMessage {
  /** For messages, such as `the list of the service order`. */
  readonly what: string
  /** True for a failure that the caller handles, and so gets as a reply. */
  isExpected?(reply: NacosMessage): boolean
  /** True if it must not take effect after its timeout. The connection is then closed, which undoes it. */
  readonly closesOnTimeout?: boolean
}

export interface SessionParts {
  readonly url: NacosUrl
  /** With its HTTP port. */
  readonly server: Address
  readonly connection: NacosConnection
  readonly subscriptions: Subscriptions
  /** Undefined if the URL has no login. */
  readonly token: AccessToken | undefined
}

/** The requests on one connection. Nacos ties instances and subscriptions to the connection, and ends them with it. */
export class NacosSession {
  readonly url: NacosUrl
  readonly server: Address
  readonly subscriptions: Subscriptions
  /** False for a server that keeps only configurations. The engine sets it while it connects. */
  hasNaming: boolean = true
  readonly #connection: NacosConnection
  readonly #token: AccessToken | undefined

  constructor({ url, server, connection, subscriptions, token }: SessionParts) {
    this.url = url
    this.server = server
    this.subscriptions = subscriptions
    this.#connection = connection
    this.#token = token
  }

  /** Fails with `ENGINE_REFUSED`, or with `ENGINE_UNREACHABLE` if a later attempt may succeed. */
  async request(request: NacosRequest, options: EngineCallOptions): Promise<NacosMessage> {
    const reply = await this.#exchangeWithLogin(request, options)
    if (isSuccess(reply) || request.isExpected?.(reply)) return reply

    const { shown } = this.url
    const { errorCode } = reply.body
    const reason = `${messageOf(reply)} (code ${errorCode})`
    if (isLoginFailure(reply)) {
      const problem = this.#token ? 'refuses the login' : 'requires a login'
      const refusal = engineError('ENGINE_REFUSED', `${shown} ${problem}: ${reason}`)
      throw withAccessReason(refusal, this.#token ? 'wrong-password' : 'no-password')
    }
    if (REFUSALS.includes(errorCode))
      throw engineError('ENGINE_REFUSED', `${shown} refuses ${request.what}: ${reason}`)

    const error = engineError('ENGINE_UNREACHABLE', `${shown} cannot handle ${request.what}: ${reason}`)
    // The server has dropped the session, although the socket is open.
    if (errorCode === ERROR_CODE.unregistered) this.close(error)
    throw error
  }

  close(reason: Error): void {
    this.#connection.close(reason)
  }

  async #exchangeWithLogin(request: NacosRequest, options: EngineCallOptions): Promise<NacosMessage> {
    const send = (accessToken: string | undefined): Promise<NacosMessage> =>
      this.exchange(request, options, accessToken === undefined ? {} : { accessToken })
    const token = this.#token
    const first = token?.current
    const reply = await send(first)
    if (token === undefined || !isLoginFailure(reply)) return reply

    await abortable(token.replace(first, this.server), options.signal)
    return await send(token.current)
  }

  /** Sends a request without a login, and returns any reply. Fails with `ENGINE_UNREACHABLE`. */
  async exchange(
    request: Omit<NacosRequest, 'what'>,
    options: EngineCallOptions,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<NacosMessage> {
    try {
      return await this.#connection.exchange(request, headers, options)
    } catch (cause) {
      options.signal?.throwIfAborted()
      if (request.closesOnTimeout && cause instanceof TimeLimitError) this.close(cause)
      throw noAnswer(this.url, cause)
    }
  }
}

export function noAnswer({ shown }: NacosUrl, cause: unknown): Error {
  if (isFenbuError(cause)) return cause
  const details = { cause, outcome: 'unknown' } as const
  return engineError('ENGINE_UNREACHABLE', `${shown} did not answer: ${shownError(cause)}`, details)
}

export function isSuccess({ body }: NacosMessage): boolean {
  return body['resultCode'] === 200
}

/** True if the login is valid, but its account may not make this request. */
export function lacksPermission(reply: NacosMessage): boolean {
  return reply.body['errorCode'] === ERROR_CODE.noRight && NO_PERMISSION.test(messageOf(reply))
}

function isLoginFailure(reply: NacosMessage): boolean {
  return reply.body['errorCode'] === ERROR_CODE.noRight && !lacksPermission(reply)
}

export function messageOf({ body: { message } }: NacosMessage): string {
  return typeof message === 'string' ? message.slice(0, MESSAGE_LENGTH_MAX) : 'no reason'
}
