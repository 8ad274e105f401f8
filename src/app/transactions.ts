import type { MqClient, Topic, TopicOptions } from '../mq/index.ts'
import { invalidOption } from '../platform/base/index.ts'
import type { EventTopic, Transactions, TransactionsOptions } from '../transaction/index.ts'
import { appError } from './errors.ts'

/**
 * The options of `connect` in `fenbu/transaction`, with the topics of `mq` given by name because their handles do not exist yet.
 */
export interface AppTransactionsOptions extends Omit<TransactionsOptions, 'topics'> {
  /**
   * Topics that `tx.publish` accepts. Those of `mq` are given by name or with their options, and `app.topic(name)` returns their
   * handles. An `EventTopic`, such as the result of `kafkaTopic`, is its own handle and needs no `mq`.
   */
  readonly topics?: readonly (string | ({ readonly name: string } & TopicOptions) | EventTopic)[]
}

export interface AppTransactions {
  readonly client: Transactions
  /** The topics of `mq`. */
  readonly topics: readonly Topic<unknown>[]
}

/** Imports the transaction module lazily, since most applications do not use it. */
export async function openTransactions(
  { topics: wanted = [], ...options }: AppTransactionsOptions,
  mq: MqClient | undefined,
): Promise<AppTransactions> {
  if (!Array.isArray(wanted))
    throw invalidOption('connect', 'transactions.topics', wanted, 'a list of names or topics')
  const topics = wanted
    .filter((topic) => !isEventTopic(topic))
    .map((topic) => {
      if (mq === undefined)
        throw appError(
          'APP_NOT_CONNECTED',
          'transactions.topics need a message broker: name it in connect({ mq: URL, … })',
        )
      const { name, ...more } = typeof topic === 'string' ? { name: topic } : { ...topic }
      return mq.topic(name, more)
    })
  const { connect } = await import('../transaction/index.ts')
  return {
    client: await connect({ ...options, topics: [...topics, ...wanted.filter(isEventTopic)] }),
    topics,
  }
}

function isEventTopic(topic: unknown): topic is EventTopic {
  return typeof Object(topic).publish === 'function'
}
