import type { MqClient, Queue, QueueOptions, Topic, TopicOptions } from '../../mq/index.ts'
import { invalidOption } from '../../platform/base/index.ts'
import type { OutboxDestination, Transactions, TransactionsOptions } from '../../transaction/index.ts'
import { appError } from '../errors.ts'

/**
 * The options of `connect` in `fenbu/transaction`, with the topics of `mq` given by name because their handles do not exist yet.
 */
export interface AppTransactionsOptions extends Omit<TransactionsOptions, 'topics'> {
  /**
   * Topics that `tx.publish` accepts. Those of `mq` are given by name or with their options, and `app.topic(name)` returns their
   * handles. An `EventTopic`, such as the result of `kafkaTopic`, is its own handle and needs no `mq`. A queue is given as
   * `{ queue: name }` with its options, and `app.queue(name)` returns its handle.
   */
  readonly topics?: readonly (NamedDestination | OutboxDestination)[]
}

type NamedDestination =
  | string
  | ({ readonly name: string } & TopicOptions)
  | ({ readonly queue: string } & QueueOptions)

export interface AppTransactions {
  readonly client: Transactions
  /** The topics of `mq`. */
  readonly topics: readonly Topic<unknown>[]
  /** The queues of `mq`. */
  readonly queues: readonly Queue<unknown>[]
}

/** Imports the transaction module lazily, since most applications do not use it. */
export async function openTransactions(
  { topics: wanted = [], ...options }: AppTransactionsOptions,
  mq: MqClient | undefined,
): Promise<AppTransactions> {
  if (!Array.isArray(wanted))
    throw invalidOption('connect', 'transactions.topics', wanted, 'a list of names or topics')

  const topics: Topic<unknown>[] = []
  const queues: Queue<unknown>[] = []
  for (const entry of wanted.filter((each): each is NamedDestination => !isHandle(each))) {
    if (mq === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'transactions.topics need a message broker: name it in connect({ mq: URL, … })',
      )

    const named = typeof entry === 'string' ? { name: entry } : { ...entry }
    if ('queue' in named) {
      const { queue, ...more } = named
      queues.push(mq.queue(queue, more))
    } else {
      const { name, ...more } = named
      topics.push(mq.topic(name, more))
    }
  }

  const { connect } = await import('../../transaction/index.ts')
  const client = await connect({ ...options, topics: [...topics, ...queues, ...wanted.filter(isHandle)] })
  return { client, topics, queues }
}

function isHandle(entry: unknown): entry is OutboxDestination {
  const { publish, send } = Object(entry)
  return typeof publish === 'function' || typeof send === 'function'
}
