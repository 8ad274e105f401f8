import { channel } from 'node:diagnostics_channel'

/** Key of the session object that a Fastify request has loaded or saved last. */
export const EARLIER_SESSION: unique symbol = Symbol('fenbu.earlierSession')

/** Fastify publishes each request here before its handler runs (Fastify's reference, "Diagnostics Channel Hooks"). */
const handlerStart = channel('tracing:fastify.request.handler:start')

interface Request {
  [EARLIER_SESSION]?: unknown
  readonly url?: string
  readonly headers?: { readonly upgrade?: unknown }
  readonly session?: unknown
  readonly sessionID?: unknown
  readonly sessionStore?: unknown
}

/** Socket.IO keeps the request of its handshake, which is plain HTTP with the polling transport. */
const ENGINE_IO = /[?&]EIO=\d/

/**
 * The request to which a session of express-session or @fastify/session belongs. @fastify/session passes the store nothing else
 * that connects a regenerated session with the one that the request has loaded, and keeps the request under a symbol.
 */
export function requestOf(session: object): Request | undefined {
  const properties = session as Record<string | symbol, Request | undefined>
  if (properties['req']?.sessionStore) return properties['req']
  if (!isFastifySession(session)) return undefined
  const symbol = Object.getOwnPropertySymbols(session).find(({ description }) => description === 'request')
  return symbol && properties[symbol]
}

export function isFastifySession(session: object): boolean {
  return 'encryptedSessionId' in session
}

/** True if the request opens a socket, which keeps its session object for as long as it is connected. */
export function opensSocket(request: Request | undefined): boolean {
  return request?.headers?.upgrade !== undefined || ENGINE_IO.test(request?.url ?? '')
}

/**
 * Returns a prototype for loaded data, which passes the session that @fastify/session makes of that data to `onSession`. Fastify shows
 * a request only when its handler starts, and a hook may have replaced the session by then. The plugin's constructor copies inherited
 * properties too, and then serializes the new session to detect later changes, which calls this `toJSON` once.
 */
export function announcing(onSession: (session: object, request: Request) => void): object {
  return {
    toJSON(this: object): object {
      Reflect.deleteProperty(this, 'toJSON')
      const request = isFastifySession(this) ? requestOf(this) : undefined
      if (request) onSession(this, request)
      return this
    },
  }
}

/**
 * Lets Fastify's requests keep the session that they have loaded. `reload` and `destroy` of @fastify/session replace
 * `request.session` and pass the store only an id, so the store could not connect a later login with a revoked one. This covers
 * the handler of a route, also if a wrapper of the store has copied the data of `announcing`.
 */
export function keepFastifySessions(): void {
  // All stores share one subscription, which refers to none of them.
  handlerStart.unsubscribe(keepSession)
  handlerStart.subscribe(keepSession)
}

function keepSession(message: unknown): void {
  const { request } = message as { readonly request: Request }
  // Another plugin may define `session` as a getter that has effects.
  if (request.sessionStore) request[EARLIER_SESSION] ??= request.session
}
