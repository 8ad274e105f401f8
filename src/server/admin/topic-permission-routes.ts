// Topic permissions, which restrict the routing keys of a user on a topic exchange.
import type { TopicPermissions } from '../broker/core/index.ts'
import { type Call, CREATED, found, type ManagementResponse, NO_CONTENT, ok, type Route } from './call.ts'
import { readTopicPermissions } from './entries.ts'
import { type Fields, invalid } from './json.ts'
import { list } from './listing.ts'

export const TOPIC_PERMISSION_ROUTES: readonly Route[] = [
  ...['topic-permissions', 'users/:user/topic-permissions', 'vhosts/:vhost/topic-permissions'].map(
    (path): Route => [`GET ${path}`, (call) => list(call, entriesAt(call), recordOf)],
  ),
  ['GET topic-permissions/:vhost/:user', (call) => ok(existingEntriesAt(call).map(recordOf))],
  ['PUT topic-permissions/:vhost/:user', putEntry, 'administrator'],
  ['DELETE topic-permissions/:vhost/:user', deleteEntries, 'administrator'],
  ['DELETE topic-permissions/:vhost/:user/:name', deleteEntries, 'administrator'],
]

export function topicPermissionRecords(call: Call): Fields[] {
  return entriesAt(call).map(recordOf)
}

/** Returns the entries that match the path's parameters. Only an administrator sees those of other users. */
function entriesAt(call: Call): TopicPermissions[] {
  const { broker, path } = call
  const visible = call.hasRole('administrator') ? broker.users.names() : [call.user.name]
  return visible
    .filter((user) => user === (path.user ?? user))
    .flatMap((user) => broker.state.accounts.topicPermissionsOf(user))
    .filter(({ host, exchange }) => host === (path.vhost ?? host) && exchange === (path.name ?? exchange))
}

function existingEntriesAt(call: Call): TopicPermissions[] {
  const entries = entriesAt(call)
  return found(entries.length > 0 && entries)
}

function recordOf({ user, host, exchange, given }: TopicPermissions): Fields {
  return { user, vhost: host, exchange, ...given }
}

async function putEntry(call: Call): Promise<ManagementResponse> {
  const entry = readTopicPermissions(call.fields())
  const { users, state, changes } = call.broker
  return await call.change((track) => {
    if (!users.has(entry.user) || !state.hosts.has(entry.host)) throw invalid('vhost_or_user_not_found')
    changes.changeAccount({ type: 'put-topic-permissions', ...entry }, track())
    return entriesAt(call).length > 0 ? NO_CONTENT : CREATED
  })
}

function deleteEntries(call: Call): Promise<ManagementResponse> {
  return call.change((track) => {
    for (const { user, host, exchange } of existingEntriesAt(call))
      call.broker.changes.changeAccount({ type: 'delete-topic-permissions', user, host, exchange }, track())
    return NO_CONTENT
  })
}
