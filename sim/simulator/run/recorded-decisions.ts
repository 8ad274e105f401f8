import { type FaultDecisions, type LinkConditions, LOST, WRITE_MICROS } from './fault-decisions.ts'

/**
 * Recorded fault decisions as readable JSON. The key `message 0>1 @1200 #0` is the first message from node 0 to node 1
 * in microsecond 1200, and its value is the latency.
 */
export type DecisionList = Readonly<Record<string, number>>

/** Default latency of a message that is not listed. Unlisted messages are never lost. */
const MESSAGE_MICROS = 500

/** Replays all or some of the decisions that `RecordedDecisions` captured. */
export class ReplayedDecisions implements FaultDecisions {
  readonly #list: DecisionList
  readonly #messageMicros: number

  constructor(list: DecisionList, messageMs: number = MESSAGE_MICROS / 1000) {
    this.#list = list
    this.#messageMicros = Math.round(messageMs * 1000)
  }

  message(from: number, to: number, at: number, nth: number): number {
    return this.#list[messageKey('message', from, to, at, nth)] ?? this.#messageMicros
  }

  copy(from: number, to: number, at: number, nth: number): number {
    return this.#list[messageKey('copy', from, to, at, nth)] ?? LOST
  }

  write(node: number, at: number, nth: number): number {
    return this.#list[nodeKey('write', node, at, nth)] ?? WRITE_MICROS
  }

  /** By default all pending writes survive, as when a process is killed. */
  survivors(node: number, at: number, pending: number): number {
    return Math.min(pending, this.#list[nodeKey('survivors', node, at, 0)] ?? pending)
  }
}

/** Records another source's decisions, so that a run can be repeated without its seed. */
export class RecordedDecisions implements FaultDecisions {
  readonly #source: FaultDecisions
  readonly list: Record<string, number> = {}

  constructor(source: FaultDecisions) {
    this.#source = source
  }

  message(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number {
    return this.#note(
      messageKey('message', from, to, at, nth),
      this.#source.message(from, to, at, nth, conditions),
      MESSAGE_MICROS,
    )
  }

  copy(from: number, to: number, at: number, nth: number, conditions: LinkConditions): number {
    return this.#note(
      messageKey('copy', from, to, at, nth),
      this.#source.copy(from, to, at, nth, conditions),
      LOST,
    )
  }

  write(node: number, at: number, nth: number, median: number): number {
    return this.#note(
      nodeKey('write', node, at, nth),
      this.#source.write(node, at, nth, median),
      WRITE_MICROS,
    )
  }

  survivors(node: number, at: number, pending: number): number {
    return this.#note(nodeKey('survivors', node, at, 0), this.#source.survivors(node, at, pending), pending)
  }

  #note(key: string, decision: number, usual: number): number {
    if (decision !== usual) this.list[key] = decision
    return decision
  }
}

function messageKey(what: 'message' | 'copy', from: number, to: number, at: number, nth: number): string {
  return `${what} ${from}>${to} @${at} #${nth}`
}

function nodeKey(what: 'write' | 'survivors', node: number, at: number, nth: number): string {
  return `${what} ${node} @${at} #${nth}`
}
