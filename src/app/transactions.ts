import type { MqClient, Topic, TopicOptions } from '../mq/index.ts'
import { invalidOption } from '../platform/base/index.ts'
import type { Transactions, TransactionsOptions } from '../transaction/index.ts'
import { appError } from './errors.ts'

/**
 * The options of `connect` in `fenbu/transaction`, with topics given by name because their handles do not exist yet.
 */
export interface AppTransactionsOptions extends Omit<TransactionsOptions, 'topics'> {
  /** Topics that `tx.publish` accepts, by name or with their options. `app.topic(name)` returns their handles. */
  readonly topics?: readonly (string | ({ readonly name: string } & TopicOptions))[]
}

export interface AppTransactions {
  readonly client: Transactions
  readonly topics: readonly Topic<unknown>[]
}

/** Imports the transaction module lazily, since most applications do not use it. */
export async function openTransactions(
  { topics: wanted = [], ...options }: AppTransactionsOptions,
  mq: MqClient | undefined,
): Promise<AppTransactions> {
  if (!Array.isArray(wanted)) throw invalidOption('connect', 'transactions.topics', wanted, 'a list of names')
  const topics = wanted.map((topic) => {
    if (mq === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'transactions.topics need a message broker: name it in connect({ mq: URL, … })',
      )
    const { name, ...more } = typeof topic === 'string' ? { name: topic } : { ...topic }
    return mq.topic(name, more)
  })
  const { connect } = await import('../transaction/index.ts')
  return { client: await connect({ ...options, topics }), topics }
}
