import {
  checkKnownOptions,
  invalidOption,
  oneOfOption,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { LIFETIME_MS_MAX } from '../options.ts'
import type { OwnCookie, Session } from '../session.ts'

/** Attributes of the session cookie. It is always `HttpOnly`. */
export interface SessionCookieOptions {
  /** Default `sid`. A name that starts with `__Host-` or `__Secure-` makes the cookie `Secure`. */
  readonly name?: string
  /** Default `/`. */
  readonly path?: string
  /** Default: only the host that set the cookie. */
  readonly domain?: string
  /** Default `lax`. `none` makes the cookie `Secure`. */
  readonly sameSite?: 'strict' | 'lax' | 'none'
  /** Default `auto`: on if the request's URL or its `X-Forwarded-Proto` header says HTTPS. */
  readonly secure?: boolean | 'auto'
  /** Lifetime of the cookie and its session, from creation or regeneration, in ms. Default: until the browser closes. */
  readonly maxAgeMs?: number
}

/** The part of Hono's `Context` that the middleware uses. */
interface HonoContext {
  readonly req: { readonly url: string; header(name: string): string | undefined }
  // biome-ignore lint/suspicious/noExplicitAny: the application declares the type of the variable.
  set(key: any, value: any): void
  header(name: string, value: string, options: { append: boolean }): void
}

export type HonoMiddleware = (context: HonoContext, next: () => Promise<void>) => Promise<void>

/** RFC 6265 §4.1.1. */
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/
const ATTRIBUTE_VALUE = /^[\x21-\x3a\x3c-\x7e]+$/

/** Middleware that provides `c.get('session')`, saves it after the handler, and keeps the cookie up to date. */
export function honoMiddleware(
  open: (id: string | undefined, cookie: OwnCookie) => Promise<Session<object>>,
  options: SessionCookieOptions,
): HonoMiddleware {
  const { name, attributes, secure, maxAge } = resolveCookie(options)
  const cookie = { maxAgeMs: options.maxAgeMs }
  return async (context, next) => {
    const session = await open(cookieValue(context.req.header('cookie'), name), cookie)
    const loadedId = session.isStored ? session.id : undefined
    context.set('session', session)
    try {
      await next()
      // Visitors who store nothing get no session.
      if (loadedId !== undefined || session.isStored || Object.keys(session.data).length > 0)
        await session.save()
    } finally {
      // Also after a failure: once `regenerate` has destroyed the old id, the browser needs the new one.
      updateCookie(context, session, loadedId)
    }
  }

  function updateCookie(context: HonoContext, session: Session<object>, loadedId: string | undefined): void {
    const isDestroyed = loadedId !== undefined && session.isDestroyed
    // A slow response must not replace or clear the cookie that a login has set in the meantime.
    const isNew = session.isStored && session.id !== loadedId
    if (!isNew && !isDestroyed) return
    const isSecure = secure === 'auto' ? isHttps(context.req) : secure
    const value = isNew ? `${session.id}${maxAge}` : '; Max-Age=0'
    context.header('Set-Cookie', `${name}=${value}${attributes}${isSecure ? '; Secure' : ''}`, {
      append: true,
    })
  }
}

function resolveCookie(options: SessionCookieOptions) {
  const where = 'sessions.hono'
  checkKnownOptions(where, options, ['name', 'path', 'domain', 'sameSite', 'secure', 'maxAgeMs'])
  const text = (option: 'name' | 'path' | 'domain', fallback: string, form: RegExp): string => {
    const value = stringOption(where, option, options[option], fallback)
    if (value !== fallback && !form.test(value))
      throw invalidOption(where, option, value, 'ASCII without spaces and separators')
    return value
  }
  const name = text('name', 'sid', TOKEN)
  const domain = text('domain', '', ATTRIBUTE_VALUE)
  const path = text('path', '/', ATTRIBUTE_VALUE)
  if (/^__Host-/i.test(name) && (domain !== '' || path !== '/'))
    throw invalidOption(
      where,
      'name',
      name,
      'a name without __Host-, because browsers reject that with a domain or path',
    )
  const sameSite = oneOfOption(where, 'sameSite', options.sameSite, 'lax', ['strict', 'lax', 'none'])
  const { secure = 'auto' } = options
  if (secure !== 'auto' && typeof secure !== 'boolean')
    throw invalidOption(where, 'secure', secure, 'true, false, auto')
  const maxAgeMs = wholeNumberOption(where, 'maxAgeMs', options.maxAgeMs, 0, 1, LIFETIME_MS_MAX)
  return {
    name,
    attributes: `; Path=${path}${domain && `; Domain=${domain}`}; HttpOnly; SameSite=${sameSite}`,
    secure: sameSite === 'none' || /^__(Host|Secure)-/i.test(name) || secure,
    maxAge: maxAgeMs === 0 ? '' : `; Max-Age=${Math.ceil(maxAgeMs / 1000)}`,
  }
}

function cookieValue(header: string | undefined, name: string): string | undefined {
  const pairs = header?.split(';').map((pair) => pair.trim())
  return pairs?.find((pair) => pair.startsWith(`${name}=`))?.slice(name.length + 1)
}

function isHttps(request: HonoContext['req']): boolean {
  return request.url.startsWith('https:') || /^https\b/i.test(request.header('x-forwarded-proto') ?? '')
}
