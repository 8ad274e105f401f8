const of = (module, names) => names.split(/\s+/).map((name) => `${module} ${name}`)

export const reasons = {
  'It sends no statement.': [
    ...of('dal', 'route Shards.close'),
    ...of('id', 'fixedSnowflakes Ids.open Ids.seal IdSources.on inspectId objectId split* uuid*'),
    ...of('lock', 'callFence fenceMetadata Lease.isHeld Lease.remainingMs'),
    ...of('registry', 'Registry.onInstanceFailure Registry.status'),
    ...of('session', 'Sessions.handleOf'),
    ...of('workflow', 'defineWorkflow'),
    ...of(
      'transaction',
      'currentStep declarePoolReserve kafka* Outbox.metrics outsideTransaction Transactions.metrics',
    ),
    ...of('workflow', 'Workflows.handle Workflows.metrics'),
  ],
  'It only reads, and locks no row.': [
    ...of('dal', 'DalDialect.position preview'),
    ...of('registry', 'OpenedRegistry.watch Registry.services ServiceWatch.* WatchHandle.*'),
    ...of('session', 'Sessions.listOf'),
    ...of('transaction', 'listInDoubt'),
  ],
  'The application provides the function, or sends the statements.': [
    ...of('dal', 'Shards.each Shards.of'),
    ...of('lock', 'fenced Locks.lead(work) SqlFence.check'),

    ...of('transaction', 'EventTopic.* KafkaProducer.* KyselyInstance.* MysqlPool.* PostgresPool.*'),
    ...of('transaction', 'StepFunctions.* stepHandler'),
  ],
  'SQLite has no server, and its locks end with the process.': of(
    'transaction',
    'File* openSqlite PreparedStore.* Sqlite* Wal.*',
  ),
  'It sends its statements in the same way as a place that has a row.': [
    ...of('id', 'IdSources.[* IdSources.close IdSources.snowflakes ReadyIds.next SnowflakeIds.*'),
    ...of('lock', 'Locks.close Locks.lead WorkerNumber.giveBack'),
    ...of('registry', 'Registry.close'),
    ...of('session', 'Session.destroy Sessions.[* Sessions.close Sessions.destroyByHandle Sessions.hono'),
    ...of('session', 'Sessions.load Sessions.open Sessions.store SessionStore.*'),
    ...of('transaction', 'Inbox.close Outbox.close Outbox.flush Transactions.[* Transactions.close'),
    ...of('transaction', 'Inbox.keyed Outbox.publishAll'),
    ...of('transaction', 'Transactions.flush Transactions.open Transactions.stopRecovery'),
    ...of(
      'workflow',
      'ActionCall.progress Flow.all Flow.clearDeadline Flow.continueWith FlowOf.continueWith Workflows.close',
    ),
    ...of('workflow', 'Workflow.startAll WorkflowRuns.result WorkflowRuns.status'),
    ...of('workflow', 'WorkflowRuns.counts WorkflowRuns.list WorkflowRuns.watch'),
  ],
}
