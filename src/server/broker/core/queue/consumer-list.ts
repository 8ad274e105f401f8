import type { Consumer } from './consumer.ts'

interface Rank {
  readonly priority: number
  /** In subscription order. Removal leaves a gap; gaps are compacted once they make up half of the array. */
  consumers: (Consumer | undefined)[]
  size: number
  /** The round-robin cursor. */
  next: number
}

/** The consumers of a queue. Higher priorities are served first, and equal priorities round-robin. */
export class ConsumerList {
  readonly #isSingle: boolean
  /** Highest priority first. */
  readonly #ranks: Rank[] = []
  /** The index of each consumer within its rank. Created on first use, because it is a seventh of an idle queue. */
  #indexes: Map<Consumer, number> | undefined
  /** The single active consumer. After it is removed, the next one is chosen lazily. */
  #active: Consumer | undefined

  constructor(isSingle: boolean) {
    this.#isSingle = isSingle
  }

  get size(): number {
    return this.#indexes?.size ?? 0
  }

  get isExclusive(): boolean {
    return this.size === 1 && firstOf(this.#ranks[0])!.isExclusive
  }

  /** True if `next` would find a consumer. Does not advance the round-robin cursor. */
  get isAnyReady(): boolean {
    if (this.#isSingle) return this.next() !== undefined
    return this.#ranks.some(({ consumers }) => consumers.some((consumer) => consumer?.isReady))
  }

  add(consumer: Consumer): void {
    const { priority } = consumer
    let rank = this.#ranks.find((one) => one.priority === priority)
    if (rank === undefined) {
      rank = { priority, consumers: [], size: 0, next: 0 }
      this.#ranks.push(rank)
      this.#ranks.sort((a, b) => b.priority - a.priority)
    }
    this.#indexes ??= new Map()
    this.#indexes.set(consumer, rank.consumers.length)
    rank.consumers.push(consumer)
    rank.size++
    if (this.size === 1) this.#active = consumer
  }

  remove(consumer: Consumer): void {
    const at = this.#indexes?.get(consumer)
    if (at === undefined) return
    this.#indexes?.delete(consumer)
    const index = this.#ranks.findIndex(({ priority }) => priority === consumer.priority)
    const rank = this.#ranks[index]!
    rank.consumers[at] = undefined
    rank.size--
    if (rank.size === 0) this.#ranks.splice(index, 1)
    else if (rank.size * 2 < rank.consumers.length) this.#closeGaps(rank)
    if (this.#active === consumer) this.#active = undefined
  }

  /** Returns the consumer for the next message, or undefined if none is ready. */
  next(): Consumer | undefined {
    if (this.#isSingle) {
      this.#active ??= firstOf(this.#ranks[0])
      return this.#active?.isReady ? this.#active : undefined
    }
    for (const rank of this.#ranks) {
      const { consumers } = rank
      for (let tried = 0; tried < consumers.length; tried++) {
        if (rank.next >= consumers.length) rank.next = 0
        const consumer = consumers[rank.next++]
        if (consumer?.isReady) return consumer
      }
    }
    return undefined
  }

  /** Removes and returns all consumers. */
  clear(): Consumer[] {
    const all = this.#ranks.flatMap(({ consumers }) => consumers.filter((consumer) => consumer !== undefined))
    this.#indexes = undefined
    this.#ranks.length = 0
    this.#active = undefined
    return all
  }

  #closeGaps(rank: Rank): void {
    const gone = rank.consumers.slice(0, rank.next).filter((consumer) => consumer === undefined).length
    rank.next -= gone
    rank.consumers = rank.consumers.filter((consumer) => consumer !== undefined)
    for (const [at, consumer] of rank.consumers.entries()) this.#indexes?.set(consumer!, at)
  }
}

function firstOf(rank: Rank | undefined): Consumer | undefined {
  return rank?.consumers.find((consumer) => consumer !== undefined)
}
