import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../platform/base/index.ts'

export type MqClientErrorCode =
  | 'MQ_CLOSED'
  | 'MQ_CONNECTION_LOST'
  | 'MQ_UNREACHABLE'
  | 'MQ_UNCONFIRMED'
  | 'MQ_NOT_TAKEN'
  | 'MQ_TOO_MUCH_WAITING'
  | 'MQ_BODY_INVALID'
  | 'MQ_MESSAGE_REFUSED'
  | 'MQ_MESSAGE_EXPIRED'
  | 'MQ_CONSUMER_CRASHED'
  | 'MQ_CONSUMER_TIMEOUT'
  | 'MQ_HANDLER_TIMEOUT'
  | 'MQ_REPLY_TIMEOUT'
  | 'MQ_REQUEST_FAILED'
  | 'MQ_REQUEST_SKIPPED'
  | 'MQ_NOT_REPLICATED'
  | 'MQ_PARTITIONS_MISMATCH'
  | 'MQ_SUBSCRIPTION_CONFLICT'

/** Error codes of the message client. Refusals by the broker have the codes of `MQ_ERRORS`. @public The errors page is generated from it. */
export const MQ_CLIENT_ERRORS: ErrorTable<MqClientErrorCode> = {
  MQ_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The client, or the channel, was used after it was closed.',
    remedy: 'Close it later, or connect again.',
  },
  MQ_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection to the broker ended before it answered.',
    remedy: 'Queues and topics recover by themselves. If you use a raw channel, open another one.',
  },
  MQ_UNREACHABLE: {
    outcome: 'not-executed',
    meaning:
      'The client could not connect to any host of the URL within the time limit, or the queue of a new consumer was unavailable.',
    remedy: 'The cause is the error of the last attempt. Check the host, port, TLS, user and virtual host.',
  },
  MQ_UNCONFIRMED: {
    outcome: 'unknown',
    meaning: 'The broker did not confirm a message within the time limit.',
    remedy:
      'If the outcome is `not-executed`, the message was never sent. Otherwise send it again with the same `messageId`, so that consumers can deduplicate.',
  },
  MQ_NOT_TAKEN: {
    outcome: 'not-executed',
    meaning: 'The broker rejected a message (`basic.nack`), for example because the queue is full.',
    remedy:
      'Send it again later. If the outcome is `unknown`, as on a topic, some queues may have the message, so use the same `messageId`.',
  },
  MQ_TOO_MUCH_WAITING: {
    outcome: 'not-executed',
    meaning:
      'Unconfirmed messages have reached `maxWaitingBytes`, or 10,000 requests are waiting for replies.',
    remedy:
      'Await each `send` before the next, or raise the limit. Check whether the broker has blocked publishers.',
  },
  MQ_BODY_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A message was not sent: it fails its schema, JSON would damage it, the codec cannot encode it, or its headers are too large.',
    remedy: 'Correct the body or the headers as the error message describes.',
  },
  MQ_MESSAGE_REFUSED: {
    outcome: 'not-executed',
    meaning: 'A consumer cannot decode or validate a message. It was dead-lettered without a retry.',
    remedy: 'Read the `fenbu-error` header of the message in `<queue>.dead`, and correct its sender.',
  },
  MQ_MESSAGE_EXPIRED: {
    outcome: 'not-executed',
    meaning:
      'A message expired while it waited in a consumer, after its delay or for its next attempt, and was dead-lettered.',
    remedy: 'Raise `expiresMs`, shorten `retryDelaysMs` or `batchWaitMs`, or add consumers.',
  },
  MQ_CONSUMER_CRASHED: {
    outcome: 'unknown',
    meaning:
      'A message has used up its attempts in runs that did not finish: the process crashed, or blocked its event loop beyond the heartbeat.',
    remedy:
      'Find out why the message ends the process, for example by exhausting its memory. Move long computations to a worker thread.',
  },
  MQ_CONSUMER_TIMEOUT: {
    outcome: 'unknown',
    meaning: "A handler ran for longer than the broker's consumer timeout. This counts as a failed attempt.",
    remedy:
      "Split the work into shorter messages, or raise the timeout: the queue argument `x-consumer-timeout`, `--amqp-consumer-timeout` of `fenbu server`, or RabbitMQ's `consumer_timeout`.",
  },
  MQ_HANDLER_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'A handler ran for longer than `handlerTimeoutMs`. This counts as a failed attempt.',
    remedy:
      "Raise the limit, or find what the handler waits for. Pass the context's `signal` on, so that its work stops.",
  },
  MQ_REPLY_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'No reply to a request arrived within the time limit.',
    remedy: 'Check that the queue has a consumer. The request may still be handled.',
  },
  MQ_REQUEST_FAILED: {
    outcome: 'executed',
    meaning:
      'The handler of a request failed on its last attempt, threw `nonRetryable` or exceeded `handlerTimeoutMs`, or its result could not be sent.',
    remedy:
      'The message quotes the failure, or names the message id under which the consumer has logged it. `cause.code` is its code, if it has one. A request whose handler failed is in `<queue>.dead`.',
  },
  MQ_REQUEST_SKIPPED: {
    outcome: 'not-executed',
    meaning:
      'An overloaded consumer skipped a request, because it had less time left than the handler needs.',
    remedy: 'Try again later. If it lasts, add consumers or raise their concurrency.',
  },
  MQ_NOT_REPLICATED: {
    outcome: 'not-executed',
    meaning:
      'A queue is declared with `replicated: true`, but it or its dead-letter queue exists as a classic queue.',
    remedy: 'A queue cannot change its type. Move its messages to a new queue with `fenbu mq move`.',
  },
  MQ_SUBSCRIPTION_CONFLICT: {
    outcome: 'not-executed',
    meaning:
      'A subscription with another topic or subscriber has the same queue name, or the client runs another handler on that queue for another exchange or routing key.',
    remedy:
      'Choose another subscriber name. To share a queue, use one subscription with `bindings`. If the other subscription is gone, delete its binding and the exchange `<queue>.owner`.',
  },
  MQ_PARTITIONS_MISMATCH: {
    outcome: 'not-executed',
    meaning:
      'An ordered queue or subscription exists with another number of partitions, or as an unordered queue.',
    remedy:
      'Give every process the same options. To change them, move the messages to a new queue with `fenbu mq move`.',
  },
}

export const mqClientError: (
  code: MqClientErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<MqClientErrorCode> = errorFactory(MQ_CLIENT_ERRORS)
