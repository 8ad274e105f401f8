import { runningSubscription, trackSubscriptions } from '../mq/shared.ts'
import {
  type AsyncClosable,
  checkFunction,
  checkKnownOptions,
  invalidOption,
} from '../platform/base/index.ts'
import { type RunningStep, runningStep, signalOf } from '../platform/step/index.ts'
import { TaskLog } from '../platform/telemetry/index.ts'
import type { AnyTransactionOf, TransactionOf } from '../sql/clients/internal.ts'
import {
  BypassCheck,
  HandlerTransactions,
  LOCAL_OPTIONS,
  LocalDatabase,
  type LocalOptions,
  NODE_WORLD,
  reaching,
  txError,
  type WorkLimits,
} from '../sql/internal.ts'
import { Barrier } from './barrier.ts'
import { type IdempotentContext, subscriptionOf } from './delivery.ts'
import { limitsOf, oncePerDatabase, retryKeyOf } from './guard.ts'
import { markGuarded } from './guarded-starts.ts'
import { type KeyedRequest, KeyedRequests } from './keyed-requests.ts'

/** Options of `openInbox`. @interface */
export type InboxOptions = LocalOptions

/** One delivery of a message to a consumer. */
export interface InboxDelivery {
  /** The name under which the message is recorded. Each consumer has its own records. */
  readonly consumer: string
  /** The id by which a redelivery is recognised. */
  readonly messageId: string | undefined
  /** If given, a different message with the same id fails with `TX_KEY_REUSED`. */
  readonly message?: unknown
  /**
   * The source of the message, such as a consumer group of Kafka. Default: the queue of the running handler of `fenbu/mq`. The
   * same id from another subscription fails with `TX_KEY_REUSED`.
   */
  readonly subscription?: string | undefined
}

/** Deduplicates messages, requests and saga calls in the application's own transactions. Records are kept for 30 days. */
export interface Inbox<Client> extends AsyncClosable {
  /**
   * Creates an idempotent message handler. It runs `handler` in a new transaction of the ORM, which also records the
   * message id, so a redelivery is skipped. When `context.signal` aborts, the transaction is rolled back without waiting for
   * the handler.
   */
  idempotent<Message, Context extends { readonly messageId: string | undefined } = IdempotentContext>(
    consumer: string,
    handler: (message: Message, tx: TransactionOf<Client>, context: Context) => Promise<unknown>,
  ): (message: Message, context: Context) => Promise<void>
  /**
   * Like `idempotent`, in a transaction that the caller has begun. Resolves with false, without calling `work`, for a
   * duplicate. If it fails, `tx` must roll back.
   */
  once(tx: AnyTransactionOf<Client>, delivery: InboxDelivery, work: () => Promise<unknown>): Promise<boolean>
  /**
   * Runs a client's request once, in a transaction that the caller has begun. The result of `work` is stored with the key, and
   * a repeat gets it without calling `work`. A concurrent repeat waits for the first transaction, and a rollback frees the key.
   * The result must be plain data, as in RPC, of up to 1 MiB; the first caller also gets the stored copy.
   *
   * Fails with `TX_KEY_REUSED` if the key was used for another request. If it fails, `tx` must roll back.
   */
  keyed<Result>(
    tx: AnyTransactionOf<Client>,
    request: KeyedRequest,
    work: () => Promise<Result>,
  ): Promise<Result>
  /**
   * Puts a function of a saga or TCC step behind the sub-transaction barrier, in a new transaction of the ORM. It takes
   * effect once despite retries, a compensation without an action is skipped, and an action after its compensation fails
   * with `TX_STEP_OVER`.
   */
  guarded<Values extends readonly unknown[], Result>(
    work: (tx: TransactionOf<Client>, ...values: Values) => Promise<Result>,
  ): (...values: Values) => Promise<Result>
  /**
   * Like `guarded`, in a transaction that the caller has begun. Resolves with undefined if a confirm or cancel is skipped.
   * If it fails, `tx` must roll back.
   */
  guard<Result>(tx: AnyTransactionOf<Client>, work: () => Promise<Result>): Promise<Result | undefined>
  /** Stops the cleanup of expired records. The other methods keep working while the ORM is open. */
  close(): Promise<void>
}

/**
 * Opens an inbox and saga barrier on a client of Prisma, Drizzle, TypeORM, Kysely, Knex or Sequelize, or on a plain driver.
 * It needs neither a decision log nor prepared transactions.
 *
 * ```ts
 * const inbox = await openInbox(prisma)
 * await placed.subscribe(
 *   'delivery',
 *   inbox.idempotent('delivery', async ({ orderId }: Placed, tx) => {
 *     await tx.delivery.create({ data: { orderId } })
 *   }),
 * )
 * ```
 *
 * Fails with `OPTION_INVALID` for any other client, `ENGINE_TABLE_MISSING` or `TX_UNAVAILABLE`.
 */
export async function openInbox<Client extends object>(
  client: Client,
  options: InboxOptions = {},
): Promise<Inbox<Client>> {
  return await openNamedInbox('openInbox', client, options)
}

/** `where` names the caller's function in errors. */
export async function openNamedInbox<Client extends object>(
  where: string,
  client: Client,
  options: InboxOptions,
): Promise<Inbox<Client>> {
  checkKnownOptions(where, options, LOCAL_OPTIONS)
  const database = await LocalDatabase.open(where, client, options, 'inbox')
  const barrier = new Barrier(database, NODE_WORLD, new TaskLog('inbox sweep'))
  const requests = new KeyedRequests(database, NODE_WORLD, new TaskLog('sweep of idempotency keys'))
  await reaching(where, () => requests.createTable())
  await reaching(where, () => barrier.table.open())

  trackSubscriptions()
  return new LocalInbox<Client>(database, barrier, requests)
}

const BYPASS_REMEDY =
  'write through its tx. With typeorm-transactional or @nestjs-cls/transactional, let that library begin the transaction, and call inbox.once() or inbox.guard() in it'

class LocalInbox<Client> implements Inbox<Client> {
  readonly #database: LocalDatabase
  readonly #barrier: Barrier
  readonly #requests: KeyedRequests
  readonly #transactions: HandlerTransactions
  readonly #bypass: BypassCheck
  #lastTransaction: Promise<unknown> = Promise.resolve()

  constructor(database: LocalDatabase, barrier: Barrier, requests: KeyedRequests) {
    this.#transactions = new HandlerTransactions(database)
    this.#database = database
    this.#barrier = barrier
    this.#requests = requests
    this.#bypass = new BypassCheck([database.orm], {
      client: database.client,
      name: 'a handler of the inbox',
      remedy: BYPASS_REMEDY,
    })
  }

  idempotent<Message, Context extends { readonly messageId: string | undefined }>(
    consumer: string,
    handler: (message: Message, tx: TransactionOf<Client>, context: Context) => Promise<unknown>,
  ): (message: Message, context: Context) => Promise<void> {
    checkConsumer('inbox.idempotent', consumer)
    checkFunction('inbox.idempotent', 'handler', handler)
    return async (message, context) => {
      const delivery = {
        consumer,
        messageId: context.messageId,
        message,
        subscription: subscriptionOf(context),
      }
      const key = `message ${consumer} ${delivery.messageId}`
      await this.#transaction(key, { signal: signalOf(context) }, (tx) =>
        this.#once(tx, delivery, () => handler(message, tx, context), true),
      )
    }
  }

  once(
    tx: AnyTransactionOf<Client>,
    delivery: InboxDelivery,
    work: () => Promise<unknown>,
  ): Promise<boolean> {
    return this.#once(tx, delivery, work, false)
  }

  async #once(
    tx: AnyTransactionOf<Client>,
    delivery: InboxDelivery,
    work: () => Promise<unknown>,
    isOwn: boolean,
  ): Promise<boolean> {
    const where = 'inbox.once'
    // The delivery is validated below.
    const waiter = `the message ${String(delivery?.messageId)} of the inbox consumer ${String(delivery?.consumer)}`
    const session = await this.#database.within(where, tx, isOwn, waiter)
    checkKnownOptions(where, delivery, ['consumer', 'messageId', 'message', 'subscription'])
    checkFunction(where, 'work', work)
    const { consumer, messageId, message, subscription = runningSubscription() } = delivery
    checkConsumer(where, consumer)
    if (subscription !== undefined && typeof subscription !== 'string')
      throw invalidOption(where, 'subscription', subscription, 'a string')
    if (typeof messageId !== 'string' || messageId === '')
      throw invalidOption(
        consumer,
        'messageId',
        messageId,
        'an id that stays the same when the message is resent',
      )
    let isNew = false
    await this.#barrier.message(session, { consumer, messageId, message, subscription }, async () => {
      isNew = true
      await this.#bypass.watch(work)
    })
    return isNew
  }

  async keyed<Result>(
    tx: AnyTransactionOf<Client>,
    request: KeyedRequest,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const where = 'inbox.keyed'
    checkFunction(where, 'work', work)
    const session = await this.#database.within(where, tx, false, 'a request with an idempotency key')
    return this.#requests.once(session, request, () => this.#bypass.watch(work))
  }

  guarded<Values extends readonly unknown[], Result>(
    work: (tx: TransactionOf<Client>, ...values: Values) => Promise<Result>,
  ): (...values: Values) => Promise<Result> {
    checkFunction('inbox.guarded', 'work', work)
    return markGuarded(async (...values: Values) => {
      const step = currentStep()
      const result = await oncePerDatabase(step, this.#database, () =>
        this.#transaction(retryKeyOf(step), limitsOf(step), async (tx) =>
          this.#barrier.step(
            await this.#database.within('inbox.guarded', tx, true, labelOf(step)),
            step,
            () => this.#bypass.watch(() => work(tx, ...values)),
          ),
        ),
      )
      // Only `confirm` and `cancel` are skipped, and their results are not used.
      return result as Result
    })
  }

  async guard<Result>(
    tx: AnyTransactionOf<Client>,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const step = currentStep()
    checkFunction('inbox.guard', 'work', work)
    const session = await this.#database.within('inbox.guard', tx, false, labelOf(step))
    return oncePerDatabase(step, this.#database, () =>
      this.#barrier.step(session, step, () => this.#bypass.watch(work)),
    )
  }

  async close(): Promise<void> {
    this.#bypass.close()
    await Promise.all([this.#barrier.table.close(), this.#requests.table.close()])
    this.#database.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #transaction<Result>(
    key: string,
    limits: WorkLimits,
    work: (tx: TransactionOf<Client>) => Promise<Result>,
  ): Promise<Result> {
    // The barrier's insert is always the first statement.
    return this.#transactions.run(
      { key, ...limits, defersBegin: true, inTurn: (begin) => this.#inTurn(begin) },
      (tx) => work(tx as TransactionOf<Client>),
    )
  }

  /** SQLite has one writer, and some drivers fail with SQLITE_BUSY instead of waiting for it. */
  #inTurn<Result>(begin: () => Promise<Result>): Promise<Result> {
    const done = this.#lastTransaction.then(
      () => begin(),
      () => begin(),
    )
    this.#lastTransaction = done
    return done
  }
}

function currentStep(): RunningStep {
  const step = runningStep()
  if (step === undefined) throw txError('TX_NO_STEP', 'a guarded function was called outside of a step')
  return step
}

function labelOf({ operation, number, gid }: RunningStep): string {
  return `the guarded ${operation} of step ${number} of ${gid}`
}

function checkConsumer(where: string, consumer: unknown): void {
  if (typeof consumer !== 'string' || consumer === '')
    throw invalidOption(where, 'consumer', consumer, 'a non-empty string')
}
