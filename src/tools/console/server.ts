import { randomBytes, timingSafeEqual } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { extname } from 'node:path'
import { json } from 'node:stream/consumers'
import { isFenbuError } from '../../platform/base/index.ts'
import { HttpListener, nodeTaskWorld, nodeUnrefTimers } from '../../platform/host/index.ts'
import { consoleFile, PACKAGE_VERSION } from '../../platform/installation/index.ts'
import { addressOf, failureOf, Inspector, type InspectSettings, SOURCES } from '../inspect/index.ts'
import { cliError } from '../inspect/internal.ts'
import { type Action, ActionRunner, isActionName } from './actions.ts'
import type { ActionEvent, LoggedAction, Session, ViewEvent, ViewName } from './api.ts'
import { consoleError } from './errors.ts'
import { Fields } from './fields.ts'
import { Polls } from './polls.ts'
import { type View, viewsOf, watchView } from './views.ts'

export interface ConsoleOptions {
  /** On 127.0.0.1. 0 picks a free port. */
  readonly port: number
  readonly canWrite: boolean
  /** Least time between two polls of the same data, in ms. */
  readonly pollMs: number
  /** The `--tls-…` flags by name, for the equivalent commands. */
  readonly tlsFlags?: Readonly<Record<string, string | undefined>>
  /** Called at the start and at the end of each action. */
  onAction(entry: LoggedAction): void
}

export interface OpenConsole {
  /** The address of the page, with the token. */
  readonly link: string
  /** Cancels calls, interrupts replays, and waits for all actions. */
  close(): Promise<void>
}

const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
}
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
}
const STATUSES: Readonly<Record<string, number>> = {
  CONSOLE_TOKEN_INVALID: 401,
  CONSOLE_ORIGIN_REFUSED: 403,
  CONSOLE_READ_ONLY: 403,
  CONSOLE_NO_COMMAND: 422,
}
/** The port is not checked, because a tunnel may have another one. A name that an attacker resolves to loopback does not match. */
const HOSTS = ['127.0.0.1', 'localhost', '[::1]']
const BODY_BYTES_MAX = 1024 * 1024
const CONNECTIONS_MAX = 512
/** Time for which the polls of a closed stream go on, in ms. The page replaces its stream every few seconds. */
const LINGER_MS = 1_000

/** Starts the HTTP server. It contacts no engine before a request needs it. Rejects with `HOST_…`. */
export async function openConsole(settings: InspectSettings, options: ConsoleOptions): Promise<OpenConsole> {
  const routes = new Routes(new Inspector(settings), options)
  const where = { host: '127.0.0.1', port: options.port, maxConnections: CONNECTIONS_MAX }
  const listener = await HttpListener.open(
    where,
    (request, response) => void routes.respond(request, response),
  )
  return {
    link: `http://127.0.0.1:${listener.address.port}/#token=${routes.token}`,
    async close() {
      await listener.close({ drainTimeoutMs: 0 })
      await routes.close()
    },
  }
}

class Routes {
  readonly token = randomBytes(24).toString('base64url')
  readonly #inspector: Inspector
  readonly #canWrite: boolean
  readonly #polls: Polls
  readonly #views: ReturnType<typeof viewsOf>
  readonly #actions: ActionRunner
  readonly #running = new Set<Promise<void>>()

  constructor(inspector: Inspector, { canWrite, pollMs, tlsFlags = {}, onAction }: ConsoleOptions) {
    this.#inspector = inspector
    this.#canWrite = canWrite
    this.#polls = new Polls(nodeTaskWorld, pollMs)
    this.#views = viewsOf(inspector)
    this.#actions = new ActionRunner(inspector, tlsFlags, onAction)
  }

  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#route(request, response)
    } catch (error) {
      const status = isFenbuError(error) ? (STATUSES[error.code] ?? 400) : 500
      refuse(response, status, error)
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running, this.#polls.close()])
    await this.#inspector.close()
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const {
      method,
      url = '',
      headers: { host = '', origin },
    } = request
    if (
      !HOSTS.includes(host.replace(/:\d+$/, '').toLowerCase()) ||
      (origin !== undefined && origin !== `http://${host}`)
    )
      throw consoleError(
        'CONSOLE_ORIGIN_REFUSED',
        'the console answers only its own page, at 127.0.0.1 or localhost',
      )
    const [, path = '', query = ''] = /^([^?]*)\??(.*)$/s.exec(url)!
    if (!path.startsWith('/api/')) return await sendFile(method, path, response)
    this.#authenticate(request)
    const [, kind, name = ''] = /^\/api\/([^/]*)(?:\/(.*))?$/s.exec(path)!
    if (method === 'GET' && path === '/api/session') return sendJson(response, 200, this.#session())
    if (method === 'GET' && (kind === 'views' || kind === 'events') && Object.hasOwn(this.#views, name)) {
      const view = Fields.parse<View>(
        Object.fromEntries(new URLSearchParams(query)),
        this.#views[name as ViewName],
      )
      return this.#show(view, kind === 'events', response)
    }
    if (method !== 'POST' || (kind !== 'commands' && kind !== 'actions') || !isActionName(name))
      return refuseRoute(response)
    if (kind === 'actions' && !this.#canWrite)
      throw consoleError('CONSOLE_READ_ONLY', 'the console is read-only; start it with --write')
    // Node's parser holds a body to its declared length.
    if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX))
      return refuse(
        response,
        413,
        consoleError('CONSOLE_REQUEST_INVALID', `the body needs a Content-Length of up to ${BODY_BYTES_MAX}`),
      )
    const action = this.#actions.prepare(name, await readJson(request))
    if (kind === 'actions') return await this.#run(action, response)
    if (action.command === undefined)
      throw consoleError(
        'CONSOLE_NO_COMMAND',
        'there is no equivalent command: an argument has a NUL or a lone surrogate, or 128 KiB or more',
      )
    sendJson(response, 200, { command: action.command })
  }

  #authenticate({ headers: { authorization = '' } }: IncomingMessage): void {
    const [given, expected] = [Buffer.from(authorization), Buffer.from(`Bearer ${this.token}`)]
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw consoleError(
        'CONSOLE_TOKEN_INVALID',
        'the token is missing or wrong; open the link that fenbu console has printed',
      )
  }

  #session(): Session {
    const sources = Object.fromEntries(
      SOURCES.map((source) => [source, addressOf(this.#inspector.settings, source)]),
    )
    return { version: PACKAGE_VERSION, canWrite: this.#canWrite, sources, actions: this.#actions.log }
  }

  #show(view: View, isStream: boolean, response: ServerResponse): void {
    const send = isStream ? openEvents(response) : undefined
    const end = watchView(this.#polls, view, (event, isComplete) => {
      if (send && !response.closed && !response.writableNeedDrain) send(event)
      if (!send && isComplete && !response.headersSent) sendJson(response, 200, event)
    })
    response.once('close', isStream ? () => nodeUnrefTimers.after(LINGER_MS, end) : end)
  }

  async #run(action: Action, response: ServerResponse): Promise<void> {
    const left = new AbortController()
    response.once('close', () => left.abort(cliError('CLI_INTERRUPTED', 'the page has disconnected')))
    const send = openEvents(response)
    const running = action.run((event) => {
      // The page that gets the result must not be served an earlier reading.
      if (event.type === 'done' || event.type === 'failed') this.#polls.refresh()
      if (event.type !== 'progress' || !response.writableNeedDrain) send(event)
    }, left.signal)
    this.#running.add(running)
    await running.finally(() => this.#running.delete(running))
    response.end()
  }
}

async function sendFile(method: string | undefined, path: string, response: ServerResponse): Promise<void> {
  const file = method === 'GET' || method === 'HEAD' ? consoleFile(path) : undefined
  const content = file && (await readFile(file).catch(() => undefined))
  if (file && content)
    response
      .writeHead(200, { ...HEADERS, 'content-type': `${TYPES[extname(file.pathname)]}; charset=utf-8` })
      .end(content)
  else
    refuseRoute(
      response,
      path === '/' && file ? 'the page of the console is not built; run npm run build' : undefined,
    )
}

async function readJson(request: IncomingMessage): Promise<unknown> {
  try {
    return await json(request)
  } catch {
    // The parser's message would quote the body, which may hold a password.
    throw consoleError('CONSOLE_REQUEST_INVALID', 'the body is not JSON')
  }
}

function openEvents(response: ServerResponse): (event: ViewEvent | ActionEvent) => void {
  // Without `x-accel-buffering`, nginx holds back the events until its buffer is full.
  response
    .writeHead(200, { ...HEADERS, 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' })
    .flushHeaders()
  return (event) => void response.write(`data: ${JSON.stringify(event)}\n\n`)
}

function sendJson(response: ServerResponse, status: number, value: object): void {
  response
    .writeHead(status, { ...HEADERS, 'content-type': 'application/json; charset=utf-8' })
    .end(JSON.stringify(value))
}

function refuseRoute(response: ServerResponse, message = 'the console has no such route'): void {
  refuse(response, 404, consoleError('CONSOLE_REQUEST_INVALID', message))
}

/** Closes the connection, so that an unread body is not read after all. */
function refuse(response: ServerResponse, status: number, error: unknown): void {
  if (response.headersSent) response.destroy()
  else sendJson(response.setHeader('connection', 'close'), status, failureOf(error))
}
