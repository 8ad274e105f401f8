import type { IncomingMessage } from 'node:http'
import { HttpError, type Reply } from '../http-door.ts'
import type { Feed } from './feed.ts'
import type { PageFiles } from './files.ts'
import { checkOwnPage, checkToken } from './guard.ts'
import { type Action, type Command, objection, POSSIBLE, type ShopState } from './state.ts'

/** The dependencies of the page's routes. */
export interface PageDoor {
  readonly files: PageFiles
  readonly feed: Feed
  state(): ShopState
  command(command: Command): void
}

/**
 * Serves `GET /`, `/page/:file`, `/state`, `/events` and `POST /processes/:name/:action`. Returns undefined for other
 * URLs.
 */
export function routePage(door: PageDoor, request: IncomingMessage, url: URL): Reply | undefined {
  const [folder = '', name = '', action = '', ...rest] = url.pathname.slice(1).split('/')
  if (rest.length > 0) return undefined
  const path = [folder, name && ':name', action && ':action'].filter(Boolean).join('/')
  switch (path) {
    case '':
      return only('GET', request) ?? door.files.index(request.headers['accept-language'])
    case 'page/:name':
      return only('GET', request) ?? door.files.file(name)
    case 'state':
      return only('GET', request) ?? own(request, () => ({ status: 200, body: door.state() }))
    case 'events':
      return only('GET', request) ?? own(request, () => door.feed.reply)
    case 'processes/:name/:action':
      return only('POST', request) ?? own(request, () => carryOut(door, request, { name, action }))
    default:
      return undefined
  }
}

function own(request: IncomingMessage, answer: () => Reply): Reply {
  checkOwnPage(request)
  return answer()
}

/** Accepts a command with 202. Its effect appears in a later state. */
function carryOut(
  door: PageDoor,
  request: IncomingMessage,
  { name, action }: { readonly name: string; readonly action: string },
): Reply {
  const { token, processes } = door.state()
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
  const reason = objection(command, process)
  if (reason !== undefined) throw new HttpError(409, 'SHOP_IMPOSSIBLE', reason)
  return { status: 202, body: command, afterwards: () => door.command(command) }
}

function isAction(action: string): action is Action {
  return Object.hasOwn(POSSIBLE, action)
}

function only(method: string, request: IncomingMessage): undefined {
  if (request.method === method) return undefined
  throw new HttpError(405, 'HTTP_WRONG_METHOD', `method ${request.method} is not allowed; use ${method}`, {
    headers: { allow: method },
  })
}
