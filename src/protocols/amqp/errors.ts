import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

/** Errors that have an AMQP reply code (see `reply-codes.ts`). */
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

/** Errors of the broker: AMQP reply codes, and errors in its stored data. */
export const MQ_ERRORS: ErrorTable<MqErrorCode> = {
  MQ_CONTENT_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: "A message exceeds the broker's size limit (311).",
    remedy:
      'Send a reference to the data, or raise `maxMessageBytes` of the broker (`--amqp-max-message-bytes`).',
  },
  MQ_NO_ROUTE: {
    outcome: 'not-executed',
    meaning: 'A mandatory message was not routed to any queue and was returned (312).',
    remedy: 'Declare the queue and bind it before publishing.',
  },
  MQ_NO_CONSUMERS: {
    outcome: 'not-executed',
    meaning: 'A direct reply has no consumer (313).',
    remedy: 'The requester has disconnected. Discard the reply.',
  },
  MQ_CONNECTION_FORCED: {
    outcome: 'unknown',
    meaning:
      "The broker closed the connection, because it is shutting down or at an operator's request (320).",
    remedy: 'Reconnect, and republish the unconfirmed messages.',
  },
  MQ_INVALID_PATH: {
    outcome: 'not-executed',
    meaning: 'The client asked for a virtual host that does not exist (402).',
    remedy: 'Check the path of the URL. The default virtual host is `/`, which is written `%2F` in a URL.',
  },
  MQ_ACCESS_REFUSED: {
    outcome: 'not-executed',
    meaning: 'The user name or password is wrong, or the user lacks a permission (403).',
    remedy: "Check the broker's users and permissions. `guest` can connect only from localhost.",
  },
  MQ_NOT_FOUND: {
    outcome: 'not-executed',
    meaning: 'The queue, exchange or virtual host does not exist (404).',
    remedy: 'Declare it first, or check the name.',
  },
  MQ_RESOURCE_LOCKED: {
    outcome: 'not-executed',
    meaning: 'The queue is exclusive to another connection (405).',
    remedy: 'Use another queue, or declare this one without `exclusive`.',
  },
  MQ_PRECONDITION_FAILED: {
    outcome: 'not-executed',
    meaning:
      "A request conflicts with the broker's state or limits, such as a redeclaration with other arguments (406).",
    remedy:
      'The message names the conflict. Declare the queue or exchange with its existing settings, or delete it first.',
  },
  MQ_FRAME_ERROR: {
    outcome: 'not-executed',
    meaning: 'The peer sent bytes that are not a valid AMQP 0-9-1 frame (501).',
    remedy: 'Check that both sides use AMQP 0-9-1, and that the port and TLS settings match.',
  },
  MQ_SYNTAX_ERROR: {
    outcome: 'not-executed',
    meaning: 'A frame contains malformed fields (502).',
    remedy: 'The message names the problem. Correct the value, or the client that encoded it.',
  },
  MQ_COMMAND_INVALID: {
    outcome: 'not-executed',
    meaning: 'A method was sent in a state that does not allow it (503).',
    remedy: 'Check the order in which the client sends its methods.',
  },
  MQ_CHANNEL_ERROR: {
    outcome: 'not-executed',
    meaning: 'The client used a channel that is not open, or opened one twice (504).',
    remedy: 'Do not use a channel after it is closed, and stay within the negotiated number of channels.',
  },
  MQ_UNEXPECTED_FRAME: {
    outcome: 'not-executed',
    meaning: 'A frame arrived out of sequence, such as a body without a content header (505).',
    remedy: 'Check that the client does not share one channel between threads.',
  },
  MQ_RESOURCE_ERROR: {
    outcome: 'not-executed',
    meaning: 'The broker reached a resource limit (506).',
    remedy: 'Reduce the load, or raise the limit with the option or flag that the message names.',
  },
  MQ_NOT_ALLOWED: {
    outcome: 'not-executed',
    meaning: 'The request is not allowed, such as reusing a consumer tag (530).',
    remedy: 'Correct the request that the message names.',
  },
  MQ_NOT_IMPLEMENTED: {
    outcome: 'not-executed',
    meaning: 'The broker does not implement this method or flag (540).',
    remedy: 'docs/reference/compatibility.md lists the unsupported features and their alternatives.',
  },
  MQ_INTERNAL_ERROR: {
    outcome: 'unknown',
    meaning: 'The broker had an internal error, or could not write a change to disk (541).',
    remedy: "Check the broker's log, and check whether the change took effect.",
  },
  MQ_SNAPSHOT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A snapshot of the broker cannot be read by this version.',
    remedy: 'Run the version that wrote it, or restore the data directory from a backup.',
  },
  MQ_DATA_DAMAGED: {
    outcome: 'unknown',
    meaning: 'A page file with queued messages is missing, truncated or corrupt.',
    remedy: 'Check the disk and restore the data directory from a backup.',
  },
}

export const mqError: (
  code: MqErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<MqErrorCode> = errorFactory(MQ_ERRORS)
