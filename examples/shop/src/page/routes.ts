import type { IncomingMessage } from 'node:http'
import { HttpError, type Reply } from '../gateway/http-endpoint.ts'
import { checkSameOrigin, checkToken } from './csrf.ts'
import type { Feed } from './feed.ts'
import type { PageFiles } from './files.ts'
import { type Action, ALLOWED_STATES, type Command, refusalReason, type ShopState } from './state.ts'

/** The dependencies of the page's routes. */
export interface PageBackend {
  readonly files: PageFiles
  readonly feed: Feed
  state(): ShopState
  command(command: Command): void
}

/**
 * Serves `GET /`, `/page/:file`, `/state`, `/events` and `POST /processes/:name/:action`. Returns undefined for other
 * URLs.
 */
export function routePage(backend: PageBackend, request: IncomingMessage, url: URL): Reply | undefined {
  const [folder = '', name = '', action = '', ...rest] = url.pathname.slice(1).split('/')
  if (rest.length > 0) return undefined
  const path = [folder, name && ':name', action && ':action'].filter(Boolean).join('/')
  switch (path) {
    case '':
      return only('GET', request) ?? backend.files.index(request.headers['accept-language'])
    case 'page/:name':
      return only('GET', request) ?? backend.files.file(name)
    case 'state':
      return only('GET', request) ?? own(request, () => ({ status: 200, body: backend.state() }))
    case 'events':
      return only('GET', request) ?? own(request, () => backend.feed.reply)
    case 'processes/:name/:action':
      return only('POST', request) ?? own(request, () => execute(backend, request, { name, action }))
    default:
      return undefined
  }
}

function own(request: IncomingMessage, answer: () => Reply): Reply {
  checkSameOrigin(request)
  return answer()
}

/** Accepts a command with 202. Its effect appears in a later state. */
function execute(
  backend: PageBackend,
  request: IncomingMessage,
  { name, action }: { readonly name: string; readonly action: string },
): Reply {
  const { token, processes } = backend.state()
  checkToken(request, token)
  if (processes.length === 0)
    throw new HttpError(
      503,
      'SHOP_UNSUPERVISED',
      'this gateway has no supervisor; start the shop with npm start',
    )
  const process = processes.find((one) => one.name === name)
  if (!process || !isAction(action))
    throw new HttpError(404, 'HTTP_NOT_FOUND', `there is no process ${name} to ${action}`)
  const command = { action, name }
  const reason = refusalReason(command, process)
  if (reason !== undefined) throw new HttpError(409, 'SHOP_IMPOSSIBLE', reason)
  return { status: 202, body: command, afterwards: () => backend.command(command) }
}

function isAction(action: string): action is Action {
  return Object.hasOwn(ALLOWED_STATES, action)
}

function only(method: string, request: IncomingMessage): undefined {
  if (request.method === method) return undefined
  throw new HttpError(405, 'HTTP_WRONG_METHOD', `method ${request.method} is not allowed; use ${method}`, {
    headers: { allow: method },
  })
}
