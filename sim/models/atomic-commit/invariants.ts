import {
  type CoordinatorRecord,
  type Decision,
  type Enlisted,
  type ParticipantRecord,
  parseTransactionId,
  quorumOf,
  type TransactionEnd,
  type TransactionId,
  type Vote,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'

/** The observed history of one transaction. Each number is a bit set of participants. */
interface Facts {
  readonly enlisted: number
  /** Asked to vote, and so holding locks. */
  readonly asked: number
  /** Voted read-only. */
  readonly readOnly: number
  /** The prepared record is durable. */
  readonly prepared: number
  readonly precommitted: number
  readonly preaborted: number
  /** The commit record is durable. */
  readonly committed: number
  /** Voted no, or rolled back. */
  readonly aborted: number
  /** The coordinator's decision, once it is durable or reported to the application. */
  readonly decision: Decision | undefined
}

/** A message of any of the protocols. */
interface ReceivedMessage {
  readonly type: string
  readonly transaction: TransactionId
}

const NOTHING: Facts = {
  enlisted: 0,
  asked: 0,
  readOnly: 0,
  prepared: 0,
  precommitted: 0,
  preaborted: 0,
  committed: 0,
  aborted: 0,
  decision: undefined,
}

/**
 * Checks the invariants of atomic commit by observing both roles from outside. The simulator, the explorer and tests
 * use it.
 */
export class CommitInvariants {
  readonly #violated: (invariant: string, detail: string) => void
  readonly #facts: Map<TransactionId, Facts>
  /** A participant's index is its bit. */
  readonly #participants: readonly NodeId[]

  constructor(
    participants: readonly NodeId[],
    violated: (invariant: string, detail: string) => void,
    facts: ReadonlyMap<TransactionId, Facts> = new Map(),
  ) {
    this.#participants = participants
    this.#violated = violated
    this.#facts = new Map(facts)
  }

  clone(): CommitInvariants {
    return new CommitInvariants(this.#participants, this.#violated, this.#facts)
  }

  fingerprint(): string {
    return [...this.#facts]
      .map(([id, facts]) => `${id}:${Object.values(facts)}`)
      .sort()
      .join()
  }

  /**
   * Quorum-based 3PC: true if some participants are precommitted, some are preaborted, and neither side can reach a
   * quorum. The transaction then blocks forever, which is safe.
   */
  isStuck(id: TransactionId): boolean {
    const { enlisted, precommitted, preaborted } = this.#of(id)
    const quorum = quorumOf(countOf(enlisted))
    const isBound = precommitted !== 0 && preaborted !== 0
    return isBound && countOf(enlisted & ~preaborted) < quorum && countOf(enlisted & ~precommitted) < quorum
  }

  /** Records the application's commit request. */
  enlisted(id: TransactionId, participants: readonly Enlisted[]): void {
    this.#note(
      id,
      'enlisted',
      participants.reduce((set, { node }) => set | this.#bit(node), 0),
    )
  }

  asked(node: NodeId, id: TransactionId): void {
    const { asked } = this.#of(id)
    this.#check('T10 no participant is asked to vote twice', (asked & this.#bit(node)) === 0, id, node)
    this.#note(id, 'asked', asked | this.#bit(node))
  }

  voted(node: NodeId, id: TransactionId, vote: Vote): void {
    const { readOnly, aborted } = this.#of(id)
    if (vote === 'read-only') this.#note(id, 'readOnly', readOnly | this.#bit(node))
    if (vote === 'no') this.#note(id, 'aborted', aborted | this.#bit(node))
  }

  /** Records that a participant's log record is durable. */
  prepared(node: NodeId, { type, transaction: id }: ParticipantRecord): void {
    if (type === 'ended') return
    this.#note(id, type, this.#of(id)[type] | this.#bit(node))
    if (type === 'committed') this.#checkCommit(id, node)
  }

  /** Records that a coordinator's log record is durable. */
  decided(node: NodeId, record: CoordinatorRecord): void {
    if (record.type === 'commit') {
      this.#note(record.transaction, 'decision', 'commit')
      this.#checkCommit(record.transaction, node)
    } else if (record.type === 'end') {
      const { prepared, committed, decision } = this.#of(record.transaction)
      const isEverywhere = decision !== 'commit' || (prepared & ~committed) === 0
      this.#check('T7 only what all have committed is forgotten', isEverywhere, record.transaction, node)
    }
  }

  /** Records the outcome reported to the application. */
  ended(node: NodeId, id: TransactionId, { type }: TransactionEnd): void {
    const { decision, committed } = this.#of(id)
    if (type === 'committed') {
      this.#note(id, 'decision', 'commit')
      this.#checkCommit(id, node)
    } else if (type === 'aborted') {
      this.#check('T1 all decide alike', committed === 0 && decision !== 'commit', id, node)
      this.#note(id, 'decision', 'abort')
    }
  }

  /** Records that a participant applies a decision, which it may repeat after a crash. */
  applied(node: NodeId, id: TransactionId, decision: Decision): void {
    const { aborted, committed } = this.#of(id)
    if (decision === 'abort') this.#note(id, 'aborted', aborted | this.#bit(node))
    else
      this.#check(
        'T4 a decision is durable before it is applied',
        (committed & this.#bit(node)) !== 0,
        id,
        node,
      )
    this.#checkAgreement(id, node)
  }

  released(node: NodeId, id: TransactionId): void {
    const { readOnly, committed, aborted } = this.#of(id)
    const isFinished = ((readOnly | committed | aborted) & this.#bit(node)) !== 0
    this.#check('T6 locks are held until the end', isFinished, id, node)
  }

  /** Checks a received message against the durable state. */
  received(from: NodeId, to: NodeId, { type, transaction: id }: ReceivedMessage): void {
    const { prepared, committed, aborted, decision } = this.#of(id)
    const isPrepared = (prepared & this.#bit(from)) !== 0
    const isFinished = ((committed | aborted) & this.#bit(from)) !== 0
    const isInDoubt = (prepared & ~(committed | aborted) & this.#bit(to)) !== 0
    if (type === 'yes') this.#check('T5 a yes vote is durable before it is sent', isPrepared, id, from)
    if (type === 'no') this.#check('T3 a yes vote is never revoked', !isPrepared || isFinished, id, from)
    if (type === 'acknowledge')
      this.#check('T5 a commit is durable before its ACK', (committed & this.#bit(from)) !== 0, id, from)
    if (type === 'commit' && parseTransactionId(id)?.coordinator === from)
      this.#check('T4 a decision is durable before it is sent', decision === 'commit', id, from)
    if (type === 'abort' && isInDoubt)
      this.#check('T8 an inquiry gets the true decision', decision !== 'commit', id, to)
  }

  /** 3PC without quorums: no participant commits until all that never failed (`steady`) are precommitted. */
  checkPhases(steady: readonly NodeId[]): void {
    const there = steady.reduce((set, node) => set | this.#bit(node), 0)
    for (const [id, { enlisted, precommitted, committed }] of this.#facts) {
      const isBehind = committed !== 0 && (enlisted & there & ~(precommitted | committed)) !== 0
      this.#check('T11 no participant is two phases ahead', !isBehind, id, steady[0]!)
    }
  }

  #checkCommit(id: TransactionId, node: NodeId): void {
    const { enlisted, readOnly, prepared } = this.#of(id)
    const isUnanimous = (enlisted & ~(readOnly | prepared)) === 0
    this.#check('T2 a commit needs every vote', isUnanimous, id, node)
    this.#checkAgreement(id, node)
  }

  #checkAgreement(id: TransactionId, node: NodeId): void {
    const { committed, aborted, decision } = this.#of(id)
    const isCommitted = committed !== 0 || decision === 'commit'
    const isAborted = aborted !== 0 || decision === 'abort'
    this.#check('T1 all decide alike', !(isCommitted && isAborted), id, node)
  }

  #check(invariant: string, holds: boolean, id: TransactionId, node: NodeId): void {
    if (!holds) this.#violated(invariant, `${id} at ${node}`)
  }

  #of(id: TransactionId): Facts {
    return this.#facts.get(id) ?? NOTHING
  }

  /** Updates a copy, because clones share the earlier facts. */
  #note<Name extends keyof Facts>(id: TransactionId, name: Name, value: Facts[Name]): void {
    const { enlisted, asked, readOnly, prepared, precommitted, preaborted, committed, aborted, decision } =
      this.#of(id)
    const facts: Facts = {
      enlisted,
      asked,
      readOnly,
      prepared,
      precommitted,
      preaborted,
      committed,
      aborted,
      decision,
    }
    facts[name] = value
    this.#facts.set(id, facts)
  }

  #bit(node: NodeId): number {
    const index = this.#participants.indexOf(node)
    return index < 0 ? 0 : 1 << index
  }
}

function countOf(set: number): number {
  let count = 0
  for (let rest = set; rest !== 0; rest &= rest - 1) count++
  return count
}
