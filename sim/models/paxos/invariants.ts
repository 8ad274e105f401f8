import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import {
  type AcceptorState,
  type Ballot,
  compareBallots,
  isMajority,
  NO_BALLOT,
} from '../../../src/protocols/consensus/paxos/index.ts'

/** The value and the acceptances of one ballot. */
interface Vote {
  readonly ballot: Ballot
  readonly value: string
  /** Acceptors that have durably accepted the value. */
  readonly nodes: ReadonlySet<NodeId>
}

/** Checks the safety invariants of Paxos from outside the nodes, by observing their writes and messages. */
export class PaxosInvariants {
  readonly #nodes: readonly NodeId[]
  readonly #violated: (invariant: string, detail: string) => void
  readonly #promised: Map<NodeId, Ballot>
  readonly #votes: Map<string, Vote>
  #chosen: string | undefined

  constructor(
    nodes: readonly NodeId[],
    violated: (invariant: string, detail: string) => void,
    from?: PaxosInvariants,
  ) {
    this.#nodes = nodes
    this.#violated = violated
    this.#promised = new Map(from ? from.#promised : [])
    this.#votes = new Map(from ? from.#votes : [])
    this.#chosen = from ? from.#chosen : undefined
  }

  clone(): PaxosInvariants {
    return new PaxosInvariants(this.#nodes, this.#violated, this)
  }

  fingerprint(): string {
    const votes = [...this.#votes].map(
      ([ballot, { value, nodes }]) => `${ballot}${value}${[...nodes].sort()}`,
    )
    const promised = [...this.#promised].map(([node, ballot]) => `${node}${keyOf(ballot)}`)
    return `${votes.sort()} ${promised.sort()} ${this.#chosen}`
  }

  /** Records that an acceptor's state is durable. */
  wrote(node: NodeId, { promised, accepted }: AcceptorState): void {
    const before = this.#promised.get(node) ?? NO_BALLOT
    this.#check('P1 promises only grow', compareBallots(before, promised) <= 0, promised, node)
    this.#promised.set(node, promised)
    if (accepted === undefined) return
    const { ballot, value } = accepted
    this.#check(
      'P2 no acceptor accepts below its promise',
      compareBallots(ballot, promised) <= 0,
      ballot,
      node,
    )
    const vote = this.#voteIn(ballot, String(value), node)
    if (vote.nodes.has(node)) return
    this.#check('P2 no acceptor accepts below its promise', compareBallots(before, ballot) <= 0, ballot, node)
    const nodes = new Set(vote.nodes).add(node)
    this.#votes.set(keyOf(ballot), { ...vote, nodes })
    if (isMajority(nodes.size, this.#nodes.length)) this.#choose(vote.value, ballot, node)
  }

  /** Records that a proposer starts phase 2 with this value. */
  proposed(node: NodeId, ballot: Ballot, value: Uint8Array): void {
    this.#voteIn(ballot, String(value), node)
  }

  learned(node: NodeId, value: Uint8Array): void {
    this.#check(
      'P5 what is learned was chosen',
      this.#chosen === String(value),
      this.#promised.get(node)!,
      node,
    )
  }

  #voteIn(ballot: Ballot, value: string, node: NodeId): Vote {
    const known = this.#votes.get(keyOf(ballot))
    this.#check('P3 a ballot has one value', known === undefined || known.value === value, ballot, node)
    if (known) return known
    const isSafe = [...this.#votes.values()].every(
      (vote) => vote.value === value || !this.#canWin(vote, ballot),
    )
    this.#check('P4 nothing else can be chosen in a lower ballot', isSafe, ballot, node)
    const vote = { ballot, value, nodes: new Set<NodeId>() }
    this.#votes.set(keyOf(ballot), vote)
    return vote
  }

  /** True if a ballot lower than `below` has been accepted by a majority, or still can be. */
  #canWin({ ballot, nodes }: Vote, below: Ballot): boolean {
    if (compareBallots(ballot, below) >= 0) return false
    const open = this.#nodes.filter(
      (node) => nodes.has(node) || compareBallots(this.#promised.get(node) ?? NO_BALLOT, ballot) <= 0,
    )
    return isMajority(open.length, this.#nodes.length)
  }

  #choose(value: string, ballot: Ballot, node: NodeId): void {
    this.#check('P5 one value is chosen', this.#chosen === undefined || this.#chosen === value, ballot, node)
    this.#chosen = value
  }

  #check(invariant: string, holds: boolean, ballot: Ballot, node: NodeId): void {
    if (!holds) this.#violated(invariant, `ballot ${keyOf(ballot)} at ${node}`)
  }
}

function keyOf({ round, node }: Ballot): string {
  return `${round}.${node}`
}
