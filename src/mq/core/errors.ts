import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

/** What AMQP has a number for; `reply-codes.ts` says which. */
export type ReplyErrorCode =
  | 'MQ_CONTENT_TOO_LARGE'
  | 'MQ_NO_ROUTE'
  | 'MQ_NO_CONSUMERS'
  | 'MQ_CONNECTION_FORCED'
  | 'MQ_INVALID_PATH'
  | 'MQ_ACCESS_REFUSED'
  | 'MQ_NOT_FOUND'
  | 'MQ_RESOURCE_LOCKED'
  | 'MQ_PRECONDITION_FAILED'
  | 'MQ_FRAME_ERROR'
  | 'MQ_SYNTAX_ERROR'
  | 'MQ_COMMAND_INVALID'
  | 'MQ_CHANNEL_ERROR'
  | 'MQ_UNEXPECTED_FRAME'
  | 'MQ_RESOURCE_ERROR'
  | 'MQ_NOT_ALLOWED'
  | 'MQ_NOT_IMPLEMENTED'
  | 'MQ_INTERNAL_ERROR'

export type MqErrorCode = ReplyErrorCode | 'MQ_SNAPSHOT_INVALID' | 'MQ_DATA_DAMAGED'

/** Errors of the message queue: those that AMQP knows by a number, and those of a broker's own data. */
export const MQ_ERRORS: ErrorTable<MqErrorCode> = {
  MQ_CONTENT_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A message is larger than the broker takes (311).',
    remedy: 'Send a reference to the data, or raise `maxMessageBytes` of the broker.',
  },
  MQ_NO_ROUTE: {
    outcome: 'not-executed',
    meaning: 'A mandatory message reached no queue and was returned (312).',
    remedy: 'Declare the queue and bind it before publishing.',
  },
  MQ_NO_CONSUMERS: {
    outcome: 'not-executed',
    meaning: 'A message for a direct reply found nobody waiting for it (313).',
    remedy: 'The requester has gone; there is nobody to answer.',
  },
  MQ_CONNECTION_FORCED: {
    outcome: 'unknown',
    meaning: 'The broker closed the connection because it stops, or an operator asked for it (320).',
    remedy: 'Connect again; unconfirmed messages may have to be sent again.',
  },
  MQ_INVALID_PATH: {
    outcome: 'not-executed',
    meaning: 'The client asked for a virtual host that does not exist (402).',
    remedy: 'Look at the path of the URL; the default virtual host is `/`, written `%2F` there.',
  },
  MQ_ACCESS_REFUSED: {
    outcome: 'not-executed',
    meaning: 'The name or password is wrong, or the user may not do this (403).',
    remedy: 'Look at the users and permissions of the broker. `guest` may connect from its own machine only.',
  },
  MQ_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'There is no queue, exchange or virtual host of that name (404).',
    remedy: 'Declare it first, or look for a spelling mistake.',
  },
  MQ_RESOURCE_LOCKED: {
    outcome: 'not-executed',
    meaning: 'The queue is exclusive to another connection (405).',
    remedy: 'Use a queue of your own, or declare it without `exclusive`.',
  },
  MQ_PRECONDITION_FAILED: {
    outcome: 'not-executed',
    meaning:
      'What is there differs from what the client says of it, such as other arguments of a queue (406).',
    remedy: 'The message names the difference; declare it as it is, or delete it first.',
  },
  MQ_FRAME_ERROR: {
    outcome: 'not-executed',
    meaning: 'Bytes that are no frame of AMQP 0-9-1 (501).',
    remedy: 'The client speaks another protocol, is broken, or is hostile.',
  },
  MQ_SYNTAX_ERROR: {
    outcome: 'not-executed',
    meaning: 'A frame holds fields that cannot be read (502).',
    remedy: 'The client is broken or hostile.',
  },
  MQ_COMMAND_INVALID: {
    outcome: 'not-executed',
    meaning: 'A method came at a moment at which it makes no sense (503).',
    remedy: 'The client is broken: look at the order of its methods.',
  },
  MQ_CHANNEL_ERROR: {
    outcome: 'not-executed',
    meaning: 'A channel that is not open, or one that is open already (504).',
    remedy: 'The client is broken, or more channels were opened than negotiated.',
  },
  MQ_UNEXPECTED_FRAME: {
    outcome: 'not-executed',
    meaning: 'A frame that cannot follow the one before it, such as a body without a header (505).',
    remedy: 'The client is broken: two threads may share one channel.',
  },
  MQ_RESOURCE_ERROR: {
    outcome: 'not-executed',
    meaning: 'The broker has no room for this: a bound was reached (506).',
    remedy: 'The message names the bound.',
  },
  MQ_NOT_ALLOWED: {
    outcome: 'not-executed',
    meaning: 'Something that is never allowed, such as a consumer tag used twice (530).',
    remedy: 'The message says what; change the program.',
  },
  MQ_NOT_IMPLEMENTED: {
    outcome: 'not-executed',
    meaning: 'A method or flag that this broker does not have (540).',
    remedy: 'docs/reference/compatibility.md lists them, with what to use instead.',
  },
  MQ_INTERNAL_ERROR: {
    outcome: 'unknown',
    meaning: 'The broker failed inside, or its disk did not take a change (541).',
    remedy: 'Look at the log of the broker. Whether the change took effect must be checked.',
  },
  MQ_SNAPSHOT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A snapshot of the broker cannot be read by this version.',
    remedy: 'Start the version that wrote it, or restore the data folder from a backup.',
  },
  MQ_DATA_DAMAGED: {
    outcome: 'unknown',
    meaning: 'A page file with queued messages is missing, truncated or corrupt.',
    remedy: 'Check the disk and restore the data folder from a backup.',
  },
}

export const mqError: (
  code: MqErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<MqErrorCode> = errorFactory(MQ_ERRORS)
