/** Severity of a log record. */
export type LogLevel = 'info' | 'warn' | 'error'

/**
 * The events that fenbu logs. A message is constant: text from users and peers is only ever the value of a field, so
 * that no logger takes it for a format string.
 */
export const LOG_EVENTS = {
  'connection.failed': { level: 'warn', message: 'an attempt to connect to an engine failed' },
  'connection.lost': { level: 'warn', message: 'the connection to an engine was lost; reconnecting' },
  'connection.restored': { level: 'info', message: 'the connection to an engine was restored' },
  'task.failed': { level: 'warn', message: 'a background task keeps failing; it is retried with backoff' },
  'task.recovered': { level: 'info', message: 'a background task works again' },
  'handler.failed': { level: 'error', message: 'the handler of a call failed' },
  'message.failed': { level: 'warn', message: 'the handler of a message failed; the message is retried' },
  'message.dead': { level: 'error', message: 'a message was moved to its dead-letter queue' },
  'breaker.opened': { level: 'warn', message: 'a circuit breaker opened' },
  'lock.lost': { level: 'error', message: 'a lock was lost while it was held' },
  'transaction.stuck': { level: 'error', message: 'transactions or their events cannot make progress' },
  'transaction.recovered': { level: 'info', message: 'blocked transaction work has resumed' },
  'transaction.fallback': {
    level: 'warn',
    message: 'transactions with steps use two-phase commit, because fenbu_barrier cannot be written',
  },
  'workflow.attempt.failed': {
    level: 'warn',
    message: 'an attempt of a step, a transaction or a compensation failed',
  },
  'workflow.failed': { level: 'warn', message: 'a run of a workflow failed, and was compensated' },
  'workflow.stuck': { level: 'error', message: 'runs of a workflow need attention' },
  'workflow.lost': {
    level: 'warn',
    message: 'this process lost the lease of a run while it executed that run',
  },
  'schedule.failed': { level: 'error', message: 'a scheduled job failed' },
  'schedule.skipped': { level: 'warn', message: 'a tick was skipped, because an earlier one is unfinished' },
  'server.recovered': { level: 'info', message: 'the log was recovered' },
  'users.loaded': { level: 'info', message: 'the users of the broker were loaded' },
  'server.ready': { level: 'info', message: 'the server is ready' },
  'server.stopping': { level: 'info', message: 'the server is draining' },
  'server.failed': { level: 'error', message: 'the server stops after a failure' },
  'leader.elected': { level: 'info', message: 'a replica group has a new leader' },
  'leader.lost': { level: 'warn', message: 'a replica group has no leader' },
  'members.changed': { level: 'info', message: 'the members of the cluster have changed' },
  'member.connected': { level: 'info', message: 'a member is connected' },
  'member.disconnected': { level: 'warn', message: 'the connection to a member was lost' },
  'cluster.problem': { level: 'warn', message: 'the cluster reports a problem' },
  'connections.limited': { level: 'warn', message: 'too many connections; a port refuses further clients' },
  'login.refused': { level: 'warn', message: 'a login was refused' },
  'zookeeper.connection.closed': { level: 'warn', message: 'the coordination server closed a connection' },
  'amqp.channel.closed': { level: 'warn', message: 'the broker closed a channel' },
  'amqp.check.failed': {
    level: 'info',
    message: 'the broker closed a channel that checked for a missing queue or exchange',
  },
  'amqp.connection.closed': { level: 'warn', message: 'the broker closed a connection' },
  'amqp.message.dropped': { level: 'warn', message: 'the broker dropped a message from a dead-letter cycle' },
  'management.changed': { level: 'info', message: 'a user made a change through the management API' },
  'disk.full': { level: 'error', message: 'the log has no disk space left; all writes are refused' },
  'disk.slow': { level: 'warn', message: 'syncs of the log are slow, which delays writes and elections' },
  'alarm.raised': {
    level: 'error',
    message: 'a resource is exhausted or hung; writes are refused or blocked, or soon will be',
  },
  'alarm.cleared': { level: 'info', message: 'a resource alarm has ended' },
  'tls.reloaded': { level: 'info', message: 'the certificates were reloaded' },
  'tls.rejected': { level: 'error', message: 'the new certificates are unusable; the old ones stay in use' },
  'users.reloaded': { level: 'info', message: 'the users were reloaded' },
  'users.deleted': {
    level: 'info',
    message: 'the stored password and permissions of a removed user were deleted',
  },
  'users.rejected': { level: 'error', message: 'the new users file is unusable; the old users stay in use' },
  'backup.started': { level: 'info', message: 'a client has begun a backup' },
  'backup.finished': { level: 'info', message: 'a backup was sent completely' },
  'backup.failed': { level: 'error', message: 'a backup was refused or could not be completed' },
  warning: { level: 'warn', message: 'fenbu reports a problem' },
  'log.suppressed': { level: 'warn', message: 'log records were dropped by the rate limit' },
} as const

export type LogEvent = keyof typeof LOG_EVENTS
