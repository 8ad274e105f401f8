import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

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
  | 'MQ_REPLY_TIMEOUT'
  | 'MQ_REQUEST_FAILED'

/** Errors of the client of message brokers; what a broker refuses has the codes of `MQ_ERRORS`. */
export const MQ_CLIENT_ERRORS: ErrorTable<MqClientErrorCode> = {
  MQ_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The client, or the channel, was used after it was closed.',
    remedy: 'Close it later, or connect anew.',
  },
  MQ_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection to the broker ended before it answered.',
    remedy: 'Queues and topics recover by themselves; who uses a raw channel opens another one.',
  },
  MQ_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'No broker of the URL let the client in before the time was over.',
    remedy: 'The cause says what the last attempt met: check host, port, TLS, user and virtual host.',
  },
  MQ_UNCONFIRMED: {
    outcome: 'unknown',
    meaning: 'The broker did not confirm a message within its time.',
    remedy:
      'If the outcome is `not-executed` it never left; otherwise send it again with the same `messageId`, so that consumers can tell.',
  },
  MQ_NOT_TAKEN: {
    outcome: 'not-executed',
    meaning: 'The broker answered that it did not keep a message, such as for a queue that is full.',
    remedy: 'Send it again later. Of a topic, other subscribers may have their copy.',
  },
  MQ_TOO_MUCH_WAITING: {
    outcome: 'not-executed',
    meaning:
      'Messages that wait to be confirmed hold `maxWaitingBytes`, or 10 000 requests wait for their reply.',
    remedy: 'Wait for `send` before the next one, or raise the bound; look whether the broker is blocked.',
  },
  MQ_BODY_INVALID: {
    outcome: 'not-executed',
    meaning: 'A message cannot be sent as it is: its schema or the codec refuses it, or it is too large.',
    remedy: 'The message says what is wrong.',
  },
  MQ_MESSAGE_REFUSED: {
    outcome: 'not-executed',
    meaning:
      'A consumer cannot use a message, and trying again would not help. It is in the queue of dead letters.',
    remedy: 'Look at it there; its headers say why. Correct what sent it.',
  },
  MQ_MESSAGE_EXPIRED: {
    outcome: 'not-executed',
    meaning: 'A message expired while it waited for its next attempt, and was dead-lettered.',
    remedy: 'Raise `expiresMs`, shorten `retryDelaysMs`, or add consumers.',
  },
  MQ_CONSUMER_CRASHED: {
    outcome: 'unknown',
    meaning:
      'A consumer crashed or lost its connection while it handled only this message. This counts as a failed attempt.',
    remedy: 'Find out why the message ends the process, for example by exhausting its memory.',
  },
  MQ_CONSUMER_TIMEOUT: {
    outcome: 'unknown',
    meaning: "A handler ran for longer than the broker's consumer timeout. This counts as a failed attempt.",
    remedy: "Split the work into shorter messages, or raise the timeout (RabbitMQ's `consumer_timeout`).",
  },
  MQ_REPLY_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'No reply to a request came in time.',
    remedy: 'Look whether somebody consumes from the queue; the request may still be handled.',
  },
  MQ_REQUEST_FAILED: {
    outcome: 'executed',
    meaning: 'The consumer that handled a request failed for good.',
    remedy: 'The message says with what; the request is among the dead letters of its queue.',
  },
}

export const mqClientError: (
  code: MqClientErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<MqClientErrorCode> = errorFactory(MQ_CLIENT_ERRORS)
