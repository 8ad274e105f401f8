import { checkRecord, invalidOption, optionError } from '../../../platform/base/index.ts'
import type { KafkaProducer } from './kafka-producer.ts'

/** Marks the result of `kafkaBatchProducer`, because a producer does not expose its retry settings. */
export const IS_BATCH_SAFE: unique symbol = Symbol.for('fenbu.transaction.isBatchSafe')

const WHERE = 'kafkaBatchProducer'
/** kafkajs does not refresh its metadata after a timeout, and by default keeps sending to a silent leader for five minutes. */
const METADATA_MAX_AGE_MS = 10_000

/**
 * Creates a producer of kafkajs through which `kafkaTopic` sends batches. The application connects and disconnects it.
 *
 * It has `retries: 0`, because a retry of kafkajs can lose messages of a batch. `settings` are passed to `kafka.producer`, with
 * a default `metadataMaxAge` of 10,000 ms. Throws `OPTION_INVALID` for the settings `retry` and `idempotent: true`.
 */
export function kafkaBatchProducer<Settings extends object, Producer extends KafkaProducer>(
  kafka: { producer(settings?: Settings): Producer },
  settings?: Omit<Settings, 'retry' | 'idempotent'>,
): Producer {
  // The message does not show the argument, which may hold a password.
  if (typeof kafka?.producer !== 'function')
    throw optionError(
      'OPTION_INVALID',
      `${WHERE}: the first argument is not a client; pass new Kafka(...) of kafkajs`,
    )

  const given = (settings ?? {}) as Record<string, unknown>
  checkRecord(WHERE, 'settings', given, 'an object for kafka.producer')
  for (const name of ['retry', 'idempotent'])
    if (given[name])
      throw invalidOption(WHERE, name, given[name], 'none, because only the relay may retry a batch')

  const { metadataMaxAge = METADATA_MAX_AGE_MS } = given
  const producer = kafka.producer({ ...given, metadataMaxAge, retry: { retries: 0 } } as Settings)
  return Object.assign(producer, { [IS_BATCH_SAFE]: true })
}
