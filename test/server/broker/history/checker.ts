// Checks a recorded history against the promises of docs/guide/mq.md and the outbox guide. It shares no code with `src`.

/** Written before `send` or `tx.publish` is called. */
interface Send {
  readonly type: 'send'
  readonly id: string
  /** A key belongs to one queue. */
  readonly key?: string
  readonly delayMs?: number
  readonly isOutbox?: boolean
  /** True if the queue refuses messages when it is full. */
  readonly isLimited?: boolean
}

/** Written when a handler starts. `isCopy`: the headers show a resend, a replay or a repeated move. */
interface Start {
  readonly type: 'start'
  readonly id: string
  readonly messageId: string
  readonly run: number
  readonly attempt: number
  readonly redelivered: boolean
  readonly isCopy?: boolean
}

/**
 * One line of a history. All processes append to one file, so a cause precedes its effects. `process` is new after each restart.
 * The test writes `stall` before it stops a process, `cut` before it resets its connection, and `broker-kill` before the kill.
 */
export type Entry = { readonly process: string; readonly atMs: number } & (
  | Send
  | Start
  | { readonly type: 'confirmed'; readonly id: string }
  | { readonly type: 'dead'; readonly messageId: string }
  | { readonly type: 'failed'; readonly id: string; readonly outcome: string; readonly code?: string }
  | { readonly type: 'end'; readonly run: number; readonly isHandled: boolean; readonly isAborted?: boolean }
  | { readonly type: 'stall' | 'cut' | 'broker-kill' }
)

export interface Violation {
  readonly rule: 'loss' | 'phantom' | 'order' | 'overlap' | 'flag' | 'early'
  readonly id: string
  readonly detail: string
}

/** An entry with its position in the history. */
type Line<Type> = Entry & { readonly type: Type; readonly at: number }
type Run = Line<'start'> & { end?: Line<'end'> }

interface Message {
  readonly send: Line<'send'>
  readonly runs: Run[]
  result?: Line<'confirmed' | 'failed'>
  /** Position at which it was first handled or dead-lettered. */
  doneAt: number
}

/** Time without input after which a consumer probes its connection before it starts a handler. */
const PROBE_MS = 1_000

/** The history must end with a replay of all dead letters. `retryDelayMs` is the consumers' shortest retry delay. */
export function checkHistory(entries: readonly Entry[], retryDelayMs: number): Violation[] {
  const history = new History(entries)
  const violations = history.unsent.map(
    ({ id }): Violation => ({ rule: 'phantom', id, detail: 'never sent' }),
  )
  for (const message of history.messages.values()) {
    const details = {
      loss: loss(message),
      phantom: phantom(message),
      order: order(message, history),
      overlap: overlap(message, history),
      flag: flag(message, history),
      early: early(message, retryDelayMs),
    }
    for (const [rule, detail] of Object.entries(details))
      if (detail) violations.push({ rule, id: message.send.id, detail })
  }
  return violations
}

function loss({ result, runs }: Message) {
  if (result?.type === 'confirmed' && !runs.some(({ end }) => end?.isHandled))
    return 'confirmed, but not handled'
}

function phantom({ result, runs }: Message) {
  if (result?.type === 'failed' && result.outcome === 'not-executed' && runs.length > 0)
    return `ran although it failed with ${result.code} and the outcome not-executed`
}

/** An earlier message is a confirmed one that the same client sent first, or that was confirmed before this one was sent. */
function order({ send, runs: [first] }: Message, history: History) {
  if (first === undefined) return
  for (const { send: other, result, runs, doneAt } of history.ofKey(send.key)) {
    if (result?.type !== 'confirmed' || doneAt < first.at) continue
    const isPipelined = !send.isOutbox && other.process === send.process && other.at < send.at
    // A message whose refusal was lost with the connection is resent behind those that did not await it.
    const mayBeRefused = other.isLimited && runs[0]?.isCopy
    if (result.at < send.at || (isPipelined && !mayBeRefused))
      return `started before ${other.id} was handled or dead-lettered`
  }
}

/** Handlers of one key may overlap only in different processes, of which one has lost its connection. */
function overlap({ send, runs }: Message, history: History) {
  const others = history.ofKey(send.key).flatMap((message) => message.runs)
  for (const run of runs)
    for (const other of others) {
      if (!(other.at < run.at && other.end && run.at < other.end.at)) continue
      if (other.process === run.process || !(history.mayBeCutOff(other) || history.mayBeCutOff(run)))
        return `started while ${other.id} ran in ${other.process}`
    }
}

function flag({ send, runs }: Message, history: History) {
  for (const [at, run] of runs.entries()) {
    if (run.redelivered) continue
    const earlier = runs.slice(0, at)
    if (run.attempt > 1 || run.isCopy) return 'a retry or a copy has no flag'
    if (earlier.some(({ process }) => process === run.process))
      return `${run.process} ran it again without the flag`
    // Only the consumer that saw the other copy flags these three.
    const isLateOriginal = earlier.every(({ isCopy }) => isCopy)
    const isPlainEvent = send.isOutbox && send.key === undefined && !send.delayMs
    const isDelayedTwice =
      send.delayMs && history.brokerKills.some((kill) => send.at < kill.at && kill.at < run.at)
    if (isLateOriginal || isPlainEvent || isDelayedTwice) continue
    // The first delivery can start after its redelivery, in a consumer that has not noticed the hand-over.
    if (earlier.every(({ redelivered }) => redelivered) && history.mayStartLate(run)) continue
    return `${run.process} repeated it without the flag`
  }
}

function early({ send, runs }: Message, retryDelayMs: number) {
  const dueMs = send.atMs + (send.delayMs ?? 0)
  const [first] = runs
  if (first && send.delayMs && first.atMs < dueMs) return `ran ${dueMs - first.atMs} ms early`
  const retry = runs.find(({ attempt }) => attempt > 1)
  if (retry && retry !== first && retry.atMs < first.atMs + retryDelayMs)
    return `was retried after ${retry.atMs - first.atMs} ms`
}

/** The entries, grouped by message, key and process. */
class History {
  readonly messages = new Map<string, Message>()
  readonly unsent: Run[] = []
  readonly brokerKills: Line<'broker-kill'>[] = []
  readonly #faults: Line<'stall' | 'cut'>[] = []
  readonly #runs = new Map<string, Run>()
  /** The ids in the bodies, by message id: `onDead` gets no body. */
  readonly #ids = new Map<string, string>()
  readonly #keys = new Map<string, Message[]>()

  constructor(entries: readonly Entry[]) {
    for (const [at, entry] of entries.entries()) this.#add({ ...entry, at })
  }

  ofKey(key: string | undefined): readonly Message[] {
    return this.#keys.get(key) ?? []
  }

  /** True if the broker may have taken the message back before the handler ended. */
  mayBeCutOff(run: Run): boolean {
    const isDuring = ({ at }) => run.at < at && at < (run.end?.at ?? Number.POSITIVE_INFINITY)
    const faults = [...this.#faultsOf(run), ...this.brokerKills]
    return run.end?.isAborted === true || faults.some(isDuring) || this.mayStartLate(run)
  }

  /** True within a second of a reset, and for the one handler that a stall may have caught between its check and its start. */
  mayStartLate(run: Run): boolean {
    return this.#faultsOf(run).some(({ type, at, atMs }) => {
      if (at > run.at) return false
      if (type === 'cut') return run.atMs - atMs <= PROBE_MS
      const isAfterStall = (one: Run) => one.process === run.process && one.atMs > atMs + PROBE_MS
      return [...this.#runs.values()].find(isAfterStall) === run
    })
  }

  #faultsOf(run: Run) {
    return this.#faults.filter(({ process }) => process === run.process)
  }

  #add(line: Line<Entry['type']>): void {
    if (line.type === 'send') {
      const message = { send: line, runs: [], doneAt: Number.POSITIVE_INFINITY }
      this.messages.set(line.id, message)
      if (line.key !== undefined) this.#keys.set(line.key, [...this.ofKey(line.key), message])
    } else if (line.type === 'start') {
      this.#runs.set(`${line.process} ${line.run}`, line)
      this.#ids.set(line.messageId, line.id)
      const runs = this.messages.get(line.id)?.runs ?? this.unsent
      runs.push(line)
    } else if (line.type === 'end') {
      const run = this.#runs.get(`${line.process} ${line.run}`)!
      run.end = line
      if (line.isHandled) this.#done(run.id, line.at)
    } else if (line.type === 'dead') this.#done(this.#ids.get(line.messageId), line.at)
    else if (line.type === 'confirmed' || line.type === 'failed') this.messages.get(line.id)!.result = line
    else if (line.type === 'broker-kill') this.brokerKills.push(line)
    else if (line.type === 'stall' || line.type === 'cut') this.#faults.push(line)
  }

  #done(id: string, at: number): void {
    const message = this.messages.get(id)
    if (message) message.doneAt = Math.min(message.doneAt, at)
  }
}
