import { AsyncLocalStorage } from 'node:async_hooks'
import { between, chance, pick } from '../../../sim/simulator/index.ts'
import { currentCall, declareOutcome, defineError, FenbuError } from '../../../src/rpc/index.ts'

export const Declined = defineError('SHOP_DECLINED', { outcome: 'not-executed' })
export const ROWS = [1, 2, 3]

/** The handlers and interceptors of a simulated shop. It records each run of a handler in `runs`, without asking fenbu. */
export class Application {
  readonly runs = []
  readonly #random
  readonly #sleep
  readonly #transaction = new AsyncLocalStorage()

  constructor(random, sleep) {
    this.#random = random
    this.#sleep = sleep
  }

  /** Stops the storage, which would otherwise slow every promise of the later seeds. */
  close() {
    this.#transaction.disable()
  }

  /** The methods of an instance. `store` names its store of keys. */
  methods(store) {
    const buy = (_order, upload) => this.#buy(store, upload)
    return {
      buy,
      watch: (order, upload) => this.#messages(() => buy(order, upload)),
    }
  }

  /** The interceptors of one side, in a random order. */
  interceptors(side, options) {
    const all = {
      'that retries': this.#retrying,
      'that replaces': this.#replacing(side),
      'that fails': this.#failing(side),
      'with a transaction': this.#transacting,
    }
    return Object.entries(all)
      .filter(([name]) => options.has(`${side} interceptor ${name}`))
      .map(([, interceptor]) => ({ interceptor, rank: this.#random.uint32() }))
      .sort((one, other) => one.rank - other.rank)
      .map(({ interceptor }) => interceptor)
  }

  async #buy(store, upload) {
    const call = currentCall()
    const { id, user, order } = call.metadata
    const run = {
      number: this.runs.length,
      id: Number(id),
      user,
      order: Number(order),
      store,
      call,
      hasEffect: false,
    }
    this.runs.push(run)
    const end = pick(this.#random, ['value', 'value', 'value', 'value', 'declined', 'bug', 'unavailable'])
    const transaction = this.#transaction.getStore()

    await this.#pause()
    if (end === 'declined') throw Declined('sold out')
    if (chance(this.#random, 0.3)) call.signal.throwIfAborted()

    const rows = []
    for await (const row of upload ?? ROWS) {
      rows.push(row)
      if (end === 'bug' && chance(this.#random, 0.3)) throw new Error('deadlock')
    }
    run.rows = rows
    if (transaction?.isOpen) transaction.writes.push(run)
    else run.hasEffect = true

    await this.#pause()
    if (end === 'bug') throw new Error('bug')
    // The outcome describes the nested call, not the handler.
    if (end === 'unavailable') throw new FenbuError('RPC_UNREACHABLE', 'not-executed', 'no stock service')
    return `run ${run.number}`
  }

  async *#messages(buy) {
    const result = await buy()
    yield result
    await this.#pause()
    yield 'end'
  }

  #pause() {
    return this.#sleep(pick(this.#random, [0, 0, between(this.#random, 1, 20), between(this.#random, 1, 80)]))
  }

  readonly #retrying = async (_call, next) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await next()
      } catch (error) {
        if (attempt === 3) throw error
        await this.#pause()
      }
    }
  }

  /** Marks each value or message with the side, and replaces some errors with a value. */
  #replacing(side) {
    async function* marked(messages) {
      for await (const message of messages) yield `${message} <${side}>`
    }
    return async (_call, next) => {
      try {
        const result = await next()
        if (result.type === 'stream') return { type: 'stream', messages: marked(result.messages) }
        return { type: 'value', value: `${result.value} <${side}>` }
      } catch (error) {
        if (chance(this.#random, 0.7)) throw error
        return { type: 'value', value: 'substitute' }
      }
    }
  }

  /** Refuses forbidden calls, and fails others before, during or after `next`. Its error always claims `not-executed`. */
  #failing(side) {
    return async (call, next) => {
      await this.#pause()
      if (side === 'provider' && call.metadata.forbidden) throw Declined('forbidden')
      const when = pick(this.#random, ['before', 'during', 'after', ...Array(9).fill('never')])
      if (when === 'never') return await next()
      if (when === 'after') await next()
      if (when === 'during') await Promise.race([next(), this.#sleep(between(this.#random, 0, 30))])
      throw Declined(`refused ${when} next`)
    }
  }

  /** The writes of the handler take effect only at the commit, which can fail. */
  readonly #transacting = async (_call, next) => {
    const transaction = { writes: [], isOpen: true }
    const result = await this.#transaction.run(transaction, next)
    // The handler of a stream runs later, outside the transaction.
    if (result.type === 'stream') transaction.isOpen = false
    else {
      await this.#pause()
      if (chance(this.#random, 0.15)) throw new Error('the commit failed')
      if (chance(this.#random, 0.15)) throw declareOutcome(Declined('rolled back'), 'not-executed')
    }
    for (const run of transaction.writes) run.hasEffect = true
    return result
  }
}
