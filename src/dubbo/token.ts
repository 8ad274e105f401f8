// A Dubbo provider with a token publishes it in the registry, and refuses calls that do not send it back. That keeps out
// consumers that bypass the registry.
import { createHash, randomUUID, timingSafeEqual } from 'node:crypto'
import { invalidOption } from '../platform/base/index.ts'
import { rpcError } from '../rpc/core/index.ts'

/** The name of the URL parameter and of the attachment. */
export const TOKEN = 'token'
/** The key in an instance's metadata. */
export const TOKEN_METADATA = 'dubbo.token'

/** Dubbo reads these values as "generate a token", and as "no token". */
const [RANDOM, NONE] = [/^(?:true|default)$/i, /^(?:false|0|null|N\/A)$/i]
const HIDDEN = '(hidden)'

/** Converts the `token` option of a provider. The error does not show the value. */
export function tokenOption(where: string, given: unknown = false): string | undefined {
  const text = typeof given === 'boolean' ? String(given) : given
  if (typeof text === 'string' && NONE.test(text)) return undefined
  if (typeof text !== 'string' || !/^[\w.-]{1,200}$/.test(text))
    throw invalidOption(where, 'token', HIDDEN, 'true, or up to 200 letters, digits, dots, - and _')
  return RANDOM.test(text) ? randomUUID() : text
}

/** The token that a provider with this URL parameter expects. */
export function announcedToken(parameter: string | undefined): string | undefined {
  return parameter && !NONE.test(parameter) ? parameter : undefined
}

/** Throws `RPC_UNAUTHORIZED`. */
export function checkToken(expected: string, sent: unknown): void {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest()
  if (typeof sent !== 'string' || !timingSafeEqual(digest(sent), digest(expected)))
    throw rpcError(
      'RPC_UNAUTHORIZED',
      'the token is missing or wrong; find this provider through the registry',
    )
}

/** Java quotes the token of a call in several of its error messages. */
export function withoutToken(text: string, token: string | undefined): string {
  return token === undefined ? text : text.replaceAll(token, HIDDEN)
}

/** Hides the token in the name of a provider's znode. */
export function withoutTokenParameter(text: string): string {
  return text.replace(/(?<=%26token%3D)[\w.-]+/g, HIDDEN)
}
