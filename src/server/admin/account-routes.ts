// Virtual hosts, users and permissions.

import { log as logEvent } from '../../platform/telemetry/index.ts'
import {
  type AccountChange,
  ALL_PERMISSIONS,
  type Changed,
  listQueues,
  type StoredUser,
  type VirtualHost,
} from '../broker/core/index.ts'
import {
  type Call,
  CREATED,
  found,
  type ManagementResponse,
  NO_CONTENT,
  ok,
  type Route,
  ServerCall,
} from './call.ts'
import { readPermissions, readUser } from './entries.ts'
import { type Fields, invalid, nameIn } from './json.ts'
import { list } from './listing.ts'
import { hostStats } from './message-stats.ts'
import { messageCounts, NODE } from './records.ts'
import { disconnect } from './status-routes.ts'

const ADMINISTRATOR_ROUTES: readonly Route[] = [
  ['PUT vhosts/:vhost', putHost],
  ['DELETE vhosts/:vhost', deleteHost],
  ['GET users', (call) => list(call, call.broker.users.names(), (name) => userRecord(call, name))],
  ['GET users/without-permissions', usersWithoutPermissions],
  ['GET users/:name', (call) => ok(userRecord(call, existingUser(call, call.path.name!)))],
  ['PUT users/:name', putUser],
  ['DELETE users/:name', deleteUser],
  ...['permissions', 'vhosts/:vhost/permissions', 'users/:user/permissions'].map(
    (path): Route => [`GET ${path}`, (call) => list(call, permissionRecords(call), (one) => one)],
  ),
  ['GET permissions/:vhost/:user', (call) => ok(found(permissionRecords(call)[0]))],
  ['PUT permissions/:vhost/:user', putPermissions],
  ['DELETE permissions/:vhost/:user', deletePermissions],
]

export const ACCOUNT_ROUTES: readonly Route[] = [
  ['GET vhosts', (call) => list(call, call.hosts(), (host) => hostRecord(call, host))],
  ['GET vhosts/:vhost', (call) => ok(hostRecord(call, call.host()))],
  ...ADMINISTRATOR_ROUTES.map(([request, handle]): Route => [request, handle, 'administrator']),
]

/** Describes the permissions of the path's user in the path's virtual host; of all where the path names none. */
export function permissionRecords(call: Call): Fields[] {
  const { users } = call.broker
  const names = call.path.user === undefined ? users.names() : [existingUser(call, call.path.user)]
  const hosts = call.hosts()
  return names.flatMap((user) =>
    hosts.flatMap(({ name: vhost }) => {
      const permissions = users.permissions(user, vhost)
      return permissions ? [{ user, vhost, ...permissions }] : []
    }),
  )
}

/** Returns the changes that store a user. A new one must not inherit the stored permissions of a formerly configured user. */
export function userChanges({ broker }: Call, user: StoredUser): AccountChange[] {
  const put = { type: 'put-user', user } as const
  return broker.users.has(user.name) ? [put] : [{ type: 'delete-user', user: user.name }, put]
}

/** Returns the changes that create a virtual host. As in RabbitMQ, its creator gets all permissions in it. */
export function hostChanges(call: Call, host: string): AccountChange[] {
  const put = { type: 'put-host', host } as const
  if (call instanceof ServerCall) return [put]
  return [put, { type: 'put-permissions', user: call.user.name, host, permissions: ALL_PERMISSIONS }]
}

/** Deletes the stored users and permissions of names that a reload has removed from a server's configuration. */
export async function deleteRemovedUsers(call: Call, names: readonly string[]): Promise<ManagementResponse> {
  const deleted = await call.change((track) => {
    const { accounts } = call.broker.state
    const stored = names.filter((name) => accounts.users.has(name) || accounts.permissions.get(name)?.size)
    // Topic permissions only restrict, and the user may still be in the file of another member, so they stay.
    for (const user of stored) log(call, accounts.changesToDelete(user, { keepPermissions: false }), track)
    return stored
  })

  for (const user of deleted) {
    disconnectDeleted(call, user)
    logEvent('users.deleted', { user })
  }
  return NO_CONTENT
}

function hostRecord({ server, broker }: Call, host: VirtualHost): Fields {
  return {
    name: host.name,
    description: '',
    tags: [],
    tracing: false,
    default_queue_type: broker.state.accounts.defaultQueueType(host.name),
    cluster_state: { [NODE]: 'running' },
    ...messageCounts(listQueues([host])),
    message_stats: hostStats(server, [host]),
  }
}

function userRecord({ broker }: Call, name: string): Fields {
  return { name, tags: broker.users.tags(name), limits: {} }
}

function usersWithoutPermissions(call: Call): Promise<ManagementResponse> {
  const permitted = new Set(permissionRecords(call).map((record) => record['user']))
  const names = call.broker.users.names().filter((name) => !permitted.has(name))
  return list(call, names, (name) => userRecord(call, name))
}

function existingUser({ broker }: Call, name: string): string {
  return found(broker.users.has(name) && name)
}

function log({ broker }: Call, changes: readonly AccountChange[], track: () => Changed): void {
  for (const change of changes) broker.changes.changeAccount(change, track())
}

function configured(what: string): Error {
  return invalid(`${what} is set by the server's configuration; change it there`)
}

function putHost(call: Call): Promise<ManagementResponse> {
  const host = nameIn(call.fields(), 'vhost')
  return call.change((track) => {
    const isPresent = call.broker.state.hosts.has(host)
    log(call, isPresent ? [{ type: 'put-host', host }] : hostChanges(call, host), track)
    return isPresent ? NO_CONTENT : CREATED
  })
}

async function deleteHost(call: Call): Promise<ManagementResponse> {
  const host = await call.change((track) => {
    const host = call.host()
    if (call.broker.options.virtualHosts.includes(host.name)) throw configured(`vhost '${host.name}'`)
    log(call, [{ type: 'delete-host', host: host.name }], track)
    return host
  })
  for (const { client } of call.server.connections())
    if (client.host === host) disconnect(client, `vhost '${host.name}' was deleted`)
  return NO_CONTENT
}

function putUser(call: Call): Promise<ManagementResponse> {
  return call.change((track) => {
    const user = readUser(call.server, call.fields())
    if (call.broker.users.isConfigured(user.name)) throw configured(`user '${user.name}'`)
    log(call, userChanges(call, user), track)
    return call.broker.users.has(user.name) ? NO_CONTENT : CREATED
  })
}

async function deleteUser(call: Call): Promise<ManagementResponse> {
  const user = call.path.name!
  await call.change((track) => {
    if (call.broker.users.isConfigured(existingUser(call, user))) throw configured(`user '${user}'`)
    log(call, [{ type: 'delete-user', user }], track)
  })
  disconnectDeleted(call, user)
  return NO_CONTENT
}

export function disconnectDeleted({ server }: Call, user: string): void {
  for (const { client } of server.connections())
    if (client.userName === user) disconnect(client, `user '${user}' was deleted`)
}

function putPermissions(call: Call): Promise<ManagementResponse> {
  const permissions = readPermissions(call.fields())
  const [user, host] = [call.path.user!, call.path.vhost!]
  const { users, state } = call.broker
  return call.change((track) => {
    if (!users.has(user) || !state.hosts.has(host)) throw invalid('vhost_or_user_not_found')
    checkStoredPermissions(call, user, host)
    log(call, [{ type: 'put-permissions', user, host, permissions }], track)
    return users.permissions(user, host) ? NO_CONTENT : CREATED
  })
}

function deletePermissions(call: Call): Promise<ManagementResponse> {
  const [user, host] = [call.path.user!, call.path.vhost!]
  return call.change((track) => {
    found(call.broker.users.permissions(user, host))
    checkStoredPermissions(call, user, host)
    log(call, [{ type: 'delete-permissions', user, host }], track)
    return NO_CONTENT
  })
}

function checkStoredPermissions({ broker }: Call, user: string, host: string): void {
  if (broker.users.hasConfiguredPermissions(user, host))
    throw configured(`the access of user '${user}' to vhost '${host}'`)
}
