import { checkRecord, normalizeUrl } from '../../platform/base/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { Sessions, SessionsOptions, SessionsTarget } from '../../session/index.ts'
import type { EmbeddedServers } from '../engines/embedded-servers.ts'
import { appError } from '../errors.ts'
import type { ResolvedConnectOptions } from '../options.ts'

/** The store of `app.sessions`: the given one, or else the first fenbu server, Redis, PostgreSQL or MySQL among the application's other engines. */
export function sessionsTarget(
  given: SessionsTarget | undefined,
  others: readonly unknown[],
): SessionsTarget | undefined {
  if (given !== undefined) return normalizeUrl<SessionsTarget>(given)
  return others
    .map(normalizeUrl)
    .find(
      (url): url is string =>
        typeof url === 'string' &&
        /^(?:fenbu|embedded|rediss?|valkeys?|postgres(?:ql)?|mysql|mariadb):/i.test(url),
    )
}

/** The session clients of an application. The session module loads with the first one. */
export class AppSessions {
  readonly #target: SessionsTarget | undefined
  readonly #embedded: EmbeddedServers
  readonly #options: ResolvedConnectOptions
  readonly #tls: TlsOptions | undefined
  readonly #clients = new Set<Promise<Pick<Sessions, 'close' | 'callsFinished'>>>()
  #isClosed = false

  constructor(
    target: SessionsTarget | undefined,
    embedded: EmbeddedServers,
    options: ResolvedConnectOptions,
    tls: TlsOptions | undefined,
  ) {
    this.#target = target
    this.#embedded = embedded
    this.#options = options
    this.#tls = tls
  }

  open<Data extends object>(options: SessionsOptions<Data>): Promise<Sessions<Data>> {
    const opening = this.#connect(options)
    this.#clients.add(opening)
    const forget = (): void => void this.#clients.delete(opening)
    opening.then((sessions) => sessions.whenClosed(forget), forget)
    return opening
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(
      [...this.#clients].map(async (opening) => (await opening.catch(() => undefined))?.close()),
    )
  }

  /** After `close`: resolves when only the cleanup is left. */
  async callsFinished(): Promise<void> {
    await Promise.allSettled([...this.#clients].map(async (opening) => (await opening).callsFinished))
  }

  async #connect<Data extends object>(options: SessionsOptions<Data>): Promise<Sessions<Data>> {
    // Without options, the session module explains the required one.
    if (options !== undefined) checkRecord('app.sessions', 'options', options, 'an object')
    const target = this.#target
    if (this.#isClosed) throw appError('APP_CLOSED', 'this application was closed and cannot open sessions')
    if (target === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no session store: name it in connect({ session: URL, … })',
      )
    const to = typeof target === 'string' ? await this.#embedded.resolve(target) : target
    const { createTables, allowEviction } = this.#options
    const { connect } = await import('../../session/index.ts')
    const tls = this.#tls
    return connect(to, { createTables, allowEviction, ...(tls && { tls }), ...options })
  }
}
