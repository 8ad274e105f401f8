import { describedWithStack, log } from '../../platform/telemetry/index.ts'
import { mqError, type ReplyErrorCode, replyError } from '../../protocols/amqp/index.ts'
import { INITIAL_USER } from '../broker/core/index.ts'
import { ACCOUNT_ROUTES, deleteRemovedUsers } from './account-routes.ts'
import { Call, type ManagementResponse, type Route, refused, ServerCall } from './call.ts'
import { DEFINITION_ROUTES, importDefinitions } from './definitions.ts'
import type { ManagedBroker } from './managed-broker.ts'
import { MESSAGE_ROUTES } from './message-routes.ts'
import { POLICY_ROUTES } from './policy-routes.ts'
import { STATUS_ROUTES } from './status-routes.ts'
import { TOPIC_PERMISSION_ROUTES } from './topic-permission-routes.ts'
import { TOPOLOGY_ROUTES } from './topology-routes.ts'
import { UNSUPPORTED_ROUTES } from './unsupported-routes.ts'

/** The parts of an HTTP request that the broker needs. A follower sends them to the leader as JSON. */
export interface ManagementRequest {
  readonly method: string
  readonly url: string
  readonly authorization: string
  /** The client's address, for the log. */
  readonly client: string
  /** True if the request came to a loopback listener, and names no proxy. */
  readonly isLoopback: boolean
  readonly body: string
  /** Marks the import of a server's own definitions, which needs no user. No HTTP request can set it. */
  readonly isStartImport?: true
  /** The users that a server's reload has removed, to be deleted from the stored ones. No HTTP request can set it. */
  readonly removedUsers?: readonly string[]
}

const ROUTES = [
  STATUS_ROUTES,
  ACCOUNT_ROUTES,
  TOPIC_PERMISSION_ROUTES,
  TOPOLOGY_ROUTES,
  POLICY_ROUTES,
  MESSAGE_ROUTES,
  DEFINITION_ROUTES,
  UNSUPPORTED_ROUTES,
]
  .flat()
  .map((route) => {
    const [method, path] = route[0].split(' ')
    return { route, method: method!, pattern: `/api/${path}`.split('/') }
  })

/** The status and RabbitMQ's name for an error. Any other is a bad request. */
const STATUSES: Partial<Record<ReplyErrorCode, readonly [number, string]>> = {
  MQ_ACCESS_REFUSED: [401, 'not_authorised'],
  MQ_NOT_FOUND: [404, 'Object Not Found'],
  MQ_CONNECTION_FORCED: [503, 'service_unavailable'],
  MQ_RESOURCE_ERROR: [503, 'service_unavailable'],
  MQ_INTERNAL_ERROR: [503, 'service_unavailable'],
}

/** Answers one request, with errors in RabbitMQ's format. Without a broker, every login fails. Never rejects. */
export async function answer(
  server: ManagedBroker | undefined,
  request: ManagementRequest,
): Promise<ManagementResponse> {
  try {
    if (server === undefined) throw loginRefused(request, 'the broker has no users')
    return await server.whileServing(() => dispatch(server, request))
  } catch (error) {
    if (!replyError(error)) server?.warn(`A management request failed: ${describedWithStack(error)}`)
    return responseTo(error)
  }
}

async function dispatch(server: ManagedBroker, request: ManagementRequest): Promise<ManagementResponse> {
  if (request.isStartImport) return await importDefinitions(new ServerCall(server, request.body))
  if (request.removedUsers) return await deleteRemovedUsers(new ServerCall(server, ''), request.removedUsers)
  const [, encoded = ''] = /^Basic ([\w+/=-]+)$/i.exec(request.authorization) ?? []
  const [name = '', ...password] = Buffer.from(encoded, 'base64').toString().split(':')
  const peer = { address: request.client, isLoopback: request.isLoopback }
  const user = await server.broker.users.byPassword(name, password.join(':'), peer)
  if (user === undefined) {
    const isRemoteGuest = name === INITIAL_USER.name && !request.isLoopback
    throw loginRefused(
      request,
      isRemoteGuest ? 'guest needs a direct connection to a loopback listener' : 'invalid credentials',
    )
  }
  const [path = '', ...query] = request.url.split('?')
  const matches = routesAt(path)
  if (matches.length === 0) throw mqError('MQ_NOT_FOUND', 'Not Found')
  const match = matches.find(({ method }) => method === (request.method === 'HEAD' ? 'GET' : request.method))
  if (match === undefined)
    return refused(405, 'method_not_allowed', `use ${matches.map(({ method }) => method).join(' or ')}`)
  const [, handle, role = 'management'] = match.route
  const call = new Call(
    server,
    user,
    match.parameters,
    Object.fromEntries(new URLSearchParams(query.join('?'))),
    request.body,
  )
  if (!call.hasRole('management')) logRefusal(request, 'the user has no management tag')
  if (!call.hasRole(role)) throw mqError('MQ_ACCESS_REFUSED', `Not ${role} user`)
  if (match.method === 'GET') return await handle(call)
  const audit = (status: number): void => {
    // A change that failed with 5xx may have taken effect.
    if (status < 400 || status >= 500)
      log('management.changed', { user: name, client: request.client, method: match.method, path, status })
  }
  try {
    const response = await handle(call)
    audit(response.status)
    return response
  } catch (error) {
    audit(responseTo(error).status)
    throw error
  }
}

function responseTo(error: unknown): ManagementResponse {
  const known = replyError(error)
  if (known) return refused(...(STATUSES[known.code] ?? [400, 'bad_request']), known.message)
  return refused(500, 'internal_server_error', "the request failed; see the server's log")
}

function loginRefused(request: ManagementRequest, reason: string): Error {
  // Many HTTP clients send their credentials only after a 401.
  if (request.authorization !== '') logRefusal(request, reason)
  return mqError('MQ_ACCESS_REFUSED', 'Login failed')
}

function logRefusal({ client }: ManagementRequest, reason: string): void {
  log('login.refused', { protocol: 'management', client, reason })
}

function routesAt(path: string): { route: Route; method: string; parameters: Call['path'] }[] {
  const segments = path.replace(/\/$/, '').split('/').map(decoded)
  return ROUTES.filter(
    ({ pattern }) =>
      pattern.length === segments.length &&
      pattern.every((part, at) => part.startsWith(':') || part === segments[at]),
  ).map(({ route, method, pattern }) => ({
    route,
    method,
    parameters: Object.fromEntries(
      pattern.flatMap((part, at) => (part.startsWith(':') ? [[part.slice(1), segments[at]!]] : [])),
    ),
  }))
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw mqError('MQ_NOT_FOUND', 'the path has an invalid percent-encoding')
  }
}
