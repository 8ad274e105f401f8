interface Request {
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
