import { randomUUID } from 'node:crypto'
import { checkFunction, invalidOption, isFenbuError, type Timer } from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import type { Client } from '../../rpc/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { txError } from '../../sql/internal.ts'
import { heuristicRollback } from '../errors.ts'
import type { ResolvedTransactionsOptions } from '../options.ts'
import { OpenTransaction } from '../run/open-transaction.ts'
import type { Transaction } from '../run/transaction.ts'
import { originalOf } from '../run/transaction-view.ts'
import type { Step } from '../saga/step.ts'
import type { Steps } from '../saga/steps.ts'
import { BRANCH_KEY, type BranchOutcome, type Participant, remoteBranchName } from './protocol.ts'

/** A remote service whose database takes part in this service's transactions. Created by `transactions.service`. */
export interface ParticipatingService<Service> {
  /** The service's methods within a transaction. If one fails, the transaction can only roll back. */
  in(tx: Transaction): Omit<Client<Service>, 'with' | keyof Participant>
}

/** The step input that the log stores for a call. */
interface Ticket {
  readonly gid: string
  readonly secret: string
}

/** A call of this process whose branch has not received the decision. */
interface OpenCall {
  readonly transaction: OpenTransaction
  readonly method: string
  readonly values: readonly unknown[]
  /** Sticks to the instance that has the branch's connection. */
  readonly client: Client<Participant>
  /** Drops the entry if another process completes the transaction without this one noticing. */
  readonly expiry: Timer
  /** Until the method is called, the service has nothing to roll back. */
  isSent: boolean
}

/**
 * The caller's side of XA across services. Each call is a TCC step: try prepares a branch, confirm commits it, and
 * cancel rolls it back.
 */
export class RemoteService<Service> implements ParticipatingService<Service> {
  readonly #client: Client<Participant>
  readonly #step: Step<Ticket, unknown>
  readonly #options: ResolvedTransactionsOptions
  readonly #world: TransactionWorld
  /** By secret. */
  readonly #calls = new Map<string, OpenCall>()
  #hasAnswered = false

  constructor(
    name: string,
    client: Client<Participant>,
    steps: Steps,
    options: ResolvedTransactionsOptions,
    world: TransactionWorld,
  ) {
    if (typeof name !== 'string' || name === '') throw invalidOption('service', 'name', name, 'a text')
    checkFunction(`service ${name}`, 'client.with', client?.with)
    this.#client = client
    this.#options = options
    this.#world = world
    this.#step = steps.define<Ticket, unknown>(
      `service ${name}`,
      {
        action: (ticket) => this.#prepare(ticket),
        confirm: (ticket) => this.#end(ticket, 'committed'),
        cancel: (ticket) => this.#end(ticket, 'rolled back'),
      },
      { holdsLocks: true },
    )
  }

  in(given: Transaction): ReturnType<ParticipatingService<Service>['in']> {
    const tx = originalOf(given)
    if (!(tx instanceof OpenTransaction))
      throw invalidOption(this.#step.name, 'tx', tx, 'the transaction that run() passed to its function')
    const get = (plain: object, name: string | symbol): unknown =>
      // The client knows which names are not methods, such as `then`.
      name in plain || Reflect.get(this.#client, name) === undefined
        ? Reflect.get(plain, name)
        : (...values: unknown[]) => this.#call(tx, String(name), values)
    return new Proxy({}, { get }) as Client<Service>
  }

  #call(transaction: OpenTransaction, method: string, values: readonly unknown[]): Promise<unknown> {
    const { timeoutMs, commitTimeoutMs } = this.#options
    const secret = randomUUID()
    const client = this.#client.with({ sticky: true })
    const expiry = this.#world.timers.after(timeoutMs + 2 * commitTimeoutMs, () => this.#calls.delete(secret))
    this.#calls.set(secret, { transaction, method, values, client, expiry, isSent: false })
    // In this process, the prepared branch would keep a connection for the transaction, even if that has none yet.
    transaction.holder.announce()
    return transaction.call(this.#step, { gid: transaction.gid, secret })
  }

  async #prepare({ gid, secret }: Ticket): Promise<unknown> {
    const call = this.#calls.get(secret)
    if (call === undefined) throw txError('TX_OVER', `${gid} ran out of time before ${this.#step.name}`)
    const { client, method, values } = call
    if (!this.#hasAnswered) await this.#checkThatItAnswers(client, { gid, secret })
    // No fallback: a failed call may still have prepared, and its branch would commit beside the fallback's result.
    const carrying = client.with({
      metadata: { [BRANCH_KEY]: remoteBranchName(gid, secret) },
      fallback: false,
    })
    call.isSent = true
    const result: unknown = await Reflect.get(carrying, method)(...values)
    // A reply is not a vote: it may come from a mock, or from a method that prepares nothing.
    if ((await client.fenbuPart('prepared', gid, secret)) === 'prepared') return result
    const text = `${method} of ${this.#step.name} has prepared nothing for ${gid}: it is not a method of participant(), or a mock has answered`
    throw txError('TX_ABORTED', text)
  }

  /**
   * A service that hides `fenbuPart`, by its definition or by `authorize`, would prepare branches that cannot be
   * completed.
   */
  async #checkThatItAnswers(client: Client<Participant>, { gid, secret }: Ticket): Promise<void> {
    const { name } = this.#step
    const state = await client.fenbuPart('prepared', gid, secret).catch((cause) => {
      if (!isFenbuError(cause, 'RPC_NO_SUCH_METHOD')) throw cause
      const text = `${name} cannot take part in ${gid}: provide all that participant() returns, and give defineService() the PARTICIPANT_METHODS too`
      throw txError('TX_ABORTED', text, { cause })
    })
    if (state !== 'absent') throw txError('TX_UNAVAILABLE', `a fallback has answered for ${name}`)
    this.#hasAnswered = true
  }

  async #end({ gid, secret }: Ticket, wanted: BranchOutcome): Promise<void> {
    const { name } = this.#step
    const call = this.#calls.get(secret)
    this.#calls.delete(secret)
    call?.expiry.cancel()
    if (call?.isSent === false) return
    const client = (call?.client ?? this.#client).with({ timeoutMs: this.#options.commitTimeoutMs })
    const state = await client.fenbuPart(wanted, gid, secret)
    if (state === wanted) return
    if (state === 'rolled back') {
      call?.transaction.heuristicServices.push(name)
      throw heuristicRollback(gid, [name], '--steps-resolved')
    }
    throw state === 'committed'
      ? txError(
          'TX_PART_FORGOTTEN',
          `${gid} is rolled back, but ${name} has committed: undo its changes there by hand, then run ${commandHint('fenbu tx resolve', [], { 'steps-resolved': gid })}`,
        )
      : txError('TX_UNAVAILABLE', `a fallback has answered for ${name}`)
  }
}
