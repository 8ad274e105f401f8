/** A 4xx error that a web framework or its middleware has meant for the client, such as for a malformed body. */
export interface ClientError {
  readonly status: number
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
  if (!isOfHono && !isOfFastify && error.expose !== true) return undefined

  const status = error.statusCode ?? error.status
  if (typeof status !== 'number' || !Number.isInteger(status) || status < 400 || status > 499)
    return undefined

  const given = [...new Headers(isOfHono ? error.res?.headers : error.headers)]
  const headers = Object.fromEntries(given.filter(([name]) => KEPT_HEADERS.includes(name)))
  return { status, message: String(error.message), headers }
}
