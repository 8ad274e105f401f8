/** A 4xx error that a web framework or its middleware has meant for the client, such as for a malformed body. */
export interface ClientError {
  readonly status: number
  /** Empty if the error does not declare its message public. */
  readonly message: string
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>
}

/** The headers without which a client cannot act on 401, 405 and 429. */
const KEPT_HEADERS: readonly string[] = ['www-authenticate', 'allow', 'retry-after']

interface FrameworkError extends Error {
  readonly status?: unknown
  readonly statusCode?: unknown
  readonly code?: unknown
  readonly expose?: unknown
  readonly getResponse?: unknown
  readonly headers?: Readonly<Record<string, string>>
  readonly res?: Response
}

/**
 * Recognises Hono's `HTTPException`, Fastify's own errors, and those of `http-errors`, which express uses. A status alone
 * is not enough, because the errors of HTTP clients such as axios have the status of another server.
 */
export function clientErrorOf(thrown: unknown): ClientError | undefined {
  if (!(thrown instanceof Error)) return undefined
  const error: FrameworkError = thrown

  const isOfHono = typeof error.getResponse === 'function'
  const isOfFastify = typeof error.code === 'string' && error.code.startsWith('FST_')
  const isPublic = isOfHono || isOfFastify || error.expose === true
  if (!isPublic && !hasStatusOfMiddleware(error)) return undefined

  const status = error.statusCode ?? error.status
  if (typeof status !== 'number' || !Number.isInteger(status) || status < 400 || status > 499)
    return undefined

  const given = [...new Headers(isOfHono ? error.res?.headers : error.headers)]
  const headers = Object.fromEntries(given.filter(([name]) => KEPT_HEADERS.includes(name)))
  return { status, message: isPublic ? String(error.message) : '', headers }
}

/**
 * True for the errors of `sendFile` and of express's router, and for those of Fastify's plugins, which give a plain error a
 * `statusCode`. The errors of API clients have a class or further members.
 */
function hasStatusOfMiddleware(error: FrameworkError): boolean {
  if (error.expose === false || error instanceof URIError) return true
  const members = Object.keys(error).filter((name) => name !== 'headers')
  return error.constructor === Error && members.join() === 'statusCode'
}
