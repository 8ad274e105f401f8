import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type CliErrorCode =
  | 'CLI_ARGUMENT_INVALID'
  | 'CLI_ENGINES_UNFIT'
  | 'CLI_INPUT_INVALID'
  | 'CLI_INTERRUPTED'
  | 'CLI_MANAGEMENT_FAILED'
  | 'CLI_NO_INSTANCES'
  | 'CLI_OUTPUT_FAILED'
  | 'CLI_QUORUM_AT_RISK'
  | 'CLI_ROWS_MISPLACED'
  | 'CLI_SCHEMA_OUTDATED'
  | 'CLI_SHARDS_DIFFER'
  | 'CLI_TRANSACTIONS_LEFT'

/** Errors of the command line. The functions that it shares with the console raise them too. */
export const CLI_ERRORS: ErrorTable<CliErrorCode> = {
  CLI_ARGUMENT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A command-line argument is invalid.',
    remedy: 'Correct the argument that the message names. fenbu <command> --help has examples.',
  },
  CLI_ENGINES_UNFIT: {
    outcome: 'not-executed',
    meaning:
      'An engine is unreachable, lacks a setting that fenbu needs, or is configured so that it can lose acknowledged writes.',
    remedy: 'Apply the fixes that fenbu doctor printed. The command itself changed nothing.',
  },
  CLI_INPUT_INVALID: {
    outcome: 'unknown',
    meaning: 'A line of standard input is not JSON. The lines before it were sent.',
    remedy:
      'Correct the line that the message names. Each line must be one JSON value, so strings need quotes.',
  },
  CLI_INTERRUPTED: {
    outcome: 'unknown',
    meaning:
      'Ctrl-C interrupted a backup, a restore, a move or replay of messages, or a call before its result arrived. A call is also cancelled at its provider.',
    remedy:
      'Run the command again. Repeat a call only if its method is idempotent or it has an idempotency key.',
  },
  CLI_MANAGEMENT_FAILED: {
    outcome: 'not-executed',
    meaning: "The broker's management API did not respond, or rejected the request.",
    remedy:
      'Check --url, user, password and the --tls-… flags. A server beyond loopback, or with credentials but no broker users, needs --management 15672 and --url http://HOST:15672. For RabbitMQ: rabbitmq-plugins enable rabbitmq_management.',
  },
  CLI_NO_INSTANCES: {
    outcome: 'not-executed',
    meaning: 'No instance of a service is registered.',
    remedy: 'Start a provider, or check the service name with: fenbu services --url URL.',
  },
  CLI_OUTPUT_FAILED: {
    outcome: 'unknown',
    meaning:
      'The command stopped because its output could not be written, as on a full disk. fenbu outbox drop has deleted only events that it had written.',
    remedy:
      'Keep the output so far. Free disk space or correct the reader of the pipe, and run the command again.',
  },
  CLI_QUORUM_AT_RISK: {
    outcome: 'not-executed',
    meaning:
      'Without the member, a replica group would have no majority of voters that are up to date and connected.',
    remedy:
      'Start the other members, wait until they have caught up, and check again. A cluster of one or two cannot spare a member.',
  },
  CLI_ROWS_MISPLACED: {
    outcome: 'not-executed',
    meaning:
      'fenbu dal verify found rows that are not in the shard of their key, where no lookup finds them.',
    remedy:
      'Correct the code that wrote them, insert each row into its own shard, and delete it from the other.',
  },
  CLI_SCHEMA_OUTDATED: {
    outcome: 'not-executed',
    meaning: "Some of fenbu's tables are missing from the database, or are of an earlier version.",
    remedy:
      'Run fenbu schema migrate with the same arguments, or select the modules that you use with --for.',
  },
  CLI_SHARDS_DIFFER: {
    outcome: 'not-executed',
    meaning:
      'fenbu dal verify --strict found actual tables with different schemas, or copies of a broadcast table with different rows.',
    remedy:
      'If a migration or a write was running, verify again. Otherwise correct the tables that the warnings name.',
  },
  CLI_TRANSACTIONS_LEFT: {
    outcome: 'unknown',
    meaning: 'Some distributed transactions are still in doubt.',
    remedy:
      'Inspect them with fenbu tx list. Retry when the decision log and all their databases are reachable.',
  },
}

export const cliError: (
  code: CliErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<CliErrorCode> = errorFactory(CLI_ERRORS)
