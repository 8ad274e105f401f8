/** The `type` of a `warning` log record, and the `name` of a process warning. */
export type WarningType = keyof typeof WARNING_TYPES

/** The source of `docs/reference/warnings.md`. Other files import only its type, so an application does not load this text. */
export const WARNING_TYPES = {
  FenbuAbandonedStatement: {
    meaning:
      'The session of an aborted transaction could not be killed, so it keeps its locks until its statement ends.',
    remedy: 'Let the account end its own sessions, or end that session in the database.',
  },
  FenbuAdvertisedAddress: {
    meaning: 'A provider registers an address that its consumers may be unable to reach.',
    remedy: 'Make the provider listen on the address that it advertises.',
  },
  FenbuAuthenticationFailure: {
    meaning: 'The function `authenticate` or `principalOf` of a provider threw, and the client was refused.',
    remedy: 'Correct the function. The warning has its error.',
  },
  FenbuAuthorizationFailure: {
    meaning: 'The function `authorize` of a provider threw, and the call was refused.',
    remedy: 'Correct the function. The warning has its error.',
  },
  FenbuBinding: {
    meaning: 'A binding cannot match what it seems to match, such as a wildcard on a direct exchange.',
    remedy: 'Correct the routing key or the arguments, as the message says.',
  },
  FenbuBrokerUnreachable: {
    meaning: 'The application has started without its broker, and keeps connecting.',
    remedy: 'Check the broker and its URL.',
  },
  FenbuBrokerWarning: {
    meaning: 'The broker of a fenbu server needs attention, for example because its disk is nearly full.',
    remedy: 'Follow the advice in the message.',
  },
  FenbuCallbackFailure: {
    meaning:
      'A function that was passed to a remote method threw. The provider got only the id of the failure.',
    remedy: 'Correct the function, or throw an error of `defineError`, which the provider receives.',
  },
  FenbuClusterWarning: {
    meaning:
      'A member of a cluster has a problem, such as an unreachable peer, and has no `cluster.onProblem`.',
    remedy: 'Check the members with `fenbu doctor`.',
  },
  FenbuConnection: {
    meaning: 'An engine refuses this client, for example because of its password or certificate.',
    remedy: 'Correct the credentials or the permissions. The client keeps connecting.',
  },
  FenbuConsumer: {
    meaning:
      'A consumer could not finish a message as usual: its handler outlasted its timeout, or its reply was not sent.',
    remedy: 'Make the handler stop when its signal aborts. For another cause, follow the message.',
  },
  FenbuDeadLetter: {
    meaning:
      'A message was moved to its dead-letter queue, `onDead` failed, or a read may have reordered dead letters.',
    remedy: 'Remove the cause of the failure, and then replay the dead letters.',
  },
  FenbuDrain: {
    meaning: 'Work had not ended when a closing stopped waiting for it.',
    remedy: 'Do not await `close` from a handler or a callback. For slow work, raise the drain time.',
  },
  FenbuDubbo: {
    meaning:
      'A setting or a registration does not work with Dubbo, or the metadata service of a Dubbo application failed.',
    remedy: 'Change the option that the message names, or check that application.',
  },
  FenbuElection: {
    meaning: 'An election waits because its server is read-only.',
    remedy: 'Point the URL at the primary. The candidate continues by itself.',
  },
  FenbuEmbeddedServer: {
    meaning: 'The server of an `embedded:` URL has stopped after a failure.',
    remedy: 'Remove the cause, such as a full disk, and restart the process.',
  },
  FenbuHandlerFailure: {
    meaning: 'The handler of a call, a listener of a signal, or a hook of the HTTP endpoint threw.',
    remedy: "Correct the function. For a call, the caller's error has the same id as the warning.",
  },
  FenbuHookFailure: {
    meaning: 'A hook or a listener threw or rejected.',
    remedy: 'Correct the function that the message names.',
  },
  FenbuLastPeriod: {
    meaning: 'The last period of a table that is sharded by time ends soon.',
    remedy: 'Add periods with `fenbu dal extend`.',
  },
  FenbuLimitStore: {
    meaning:
      'Shared limits have no usable store, and follow their `whenStoreDown`. The calls of limiters fail.',
    remedy: 'Pass the option `limits`, or restore the store.',
  },
  FenbuLockWait: {
    meaning: 'A statement has waited long for the database, probably for a lock of another transaction.',
    remedy: 'If the process of that transaction is paused or gone, end its session in the database.',
  },
  FenbuLogger: {
    meaning: 'The logger threw or rejected. Further failures are not reported.',
    remedy: 'Correct the logger.',
  },
  FenbuMigrationLock: {
    meaning: 'A migration waits for the lock that another migration holds.',
    remedy: 'Wait for that migration, or end the session that the message names.',
  },
  FenbuNestFilter: {
    meaning: 'A NestJS exception filter failed for a call or a message, so the original error is kept.',
    remedy: "Let the filter rethrow the error if `host.getType()` is `'fenbu'`.",
  },
  FenbuNestOptions: {
    meaning: 'NestJS modules list the queue or topic of a consumer with different options.',
    remedy: 'List it with its options in the module of the consumer.',
  },
  FenbuNestRetry: {
    meaning: 'A NestJS interceptor keeps retrying after a timeout or a cancellation.',
    remedy: 'Give its retry a count.',
  },
  FenbuNoRegistry: {
    meaning: 'An application provides services without a registry, so no consumer can discover them.',
    remedy: 'Name a registry in `connect`, or `static:` if the consumers know the address.',
  },
  FenbuNotificationLost: {
    meaning:
      'A transaction has committed, but a read-only branch has not, so any `NOTIFY` in it may be lost.',
    remedy: 'If the branch sends notifications, let their listeners also poll for the change.',
  },
  FenbuObserverFailure: {
    meaning:
      'A tracing SDK or another hook that observes every operation failed. The operation is unaffected.',
    remedy: 'Correct the hook. Further failures are not reported.',
  },
  FenbuOpenApi: {
    meaning: 'The document of `openApi` does not describe a schema or a method in full.',
    remedy: 'Use schemas of JSON values, such as z.iso.datetime() instead of z.date().',
  },
  FenbuOverload: {
    meaning: 'Many calls have timed out for some time.',
    remedy: 'Set the limit that the message names, or add capacity.',
  },
  FenbuPool: {
    meaning: 'A caller gave up while its transaction was waiting for admission to a connection pool.',
    remedy: 'Raise the size of the pool, or shorten its transactions.',
  },
  FenbuPromise: {
    meaning: 'A function that must be synchronous returned a promise.',
    remedy: 'Make the function synchronous.',
  },
  FenbuProxies: {
    meaning: 'An RPC client keeps very many proxies with different names or options.',
    remedy: 'Create each proxy once, or use `invoke` for names that change.',
  },
  FenbuProxy: {
    meaning: 'The session settings of fenbu bind connections to one host group of ProxySQL.',
    remedy: 'Set `sessionSettings`.',
  },
  FenbuRegistry: {
    meaning: 'The registry refuses a listing or a change, or has a record that cannot be used.',
    remedy: 'Correct the permission or the record that the message names.',
  },
  FenbuRegistryCache: {
    meaning: "The registry's cache on disk cannot be used.",
    remedy: 'Make the directory writable, or set `cacheFolder`.',
  },
  FenbuReplication: {
    meaning:
      'A replicated queue is on a single server, or the decision log on MySQL is not replicated semi-synchronously.',
    remedy: 'Use a cluster of brokers, or restore semi-synchronous replication.',
  },
  FenbuRules: {
    meaning: 'Governance rules cannot be read or used, or a name in them has white space around it.',
    remedy: 'Correct the rules or their source. The last usable version stays in force.',
  },
  FenbuSchemaChanged: {
    meaning: 'Another schema has a decision log with coordinators that this process does not read.',
    remedy: 'If they belong to this service, give the option `schema` its earlier value.',
  },
  FenbuServer: {
    meaning:
      'A fenbu server has a problem with its settings, certificate, users or data directory, or has stopped.',
    remedy: 'Follow the advice in the message.',
  },
  FenbuSessionWarning: {
    meaning: 'A session could not be saved, extended or destroyed, or `userOf` has failed on it.',
    remedy: 'Check the store, or set the option that the message names.',
  },
  FenbuStreams: {
    meaning: 'Calls wait because open streams take the slots of their connection.',
    remedy: 'Raise `maxInFlight` of the provider, or open the streams with a client of their own.',
  },
  FenbuSubscription: {
    meaning:
      'The client cannot check that no other subscription uses the same queue, or finds one after a reconnect.',
    remedy: 'Grant the permission that the message names, or choose another subscriber name.',
  },
  FenbuTelemetry: {
    meaning: '`@opentelemetry/api` cannot be loaded, so nothing is recorded.',
    remedy: 'Install it where fenbu is installed.',
  },
  FenbuTopology: {
    meaning: 'The client uses a queue or an exchange that exists, although it differs or cannot be checked.',
    remedy: 'Compare it with the options of the client, or grant the `configure` permission.',
  },
  FenbuWorkflow: {
    meaning:
      'A run, a schedule or a worker needs attention, as with a stuck run or a lease that could not be renewed.',
    remedy: 'Inspect the run with `fenbu workflow`, or set the option that the message names.',
  },
} as const
