import type { Mutant } from './mutant.ts'

const played = (scenario: string): Pick<Mutant, 'tests' | 'title'> => ({
  tests: ['test/protocols/consensus/paxos/scenarios.golden.test.ts'],
  title: `${scenario}.txt`,
})
const PAXOS = 'src/protocols/consensus/paxos'

export const PAXOS_MUTANTS: readonly Mutant[] = [
  {
    id: 'paxos: Promise sent before it is durable',
    file: `${PAXOS}/paxos.ts`,
    find: "out.sendAfter(write, from, { type: 'promise', ballot, accepted, claim: 'durable' })",
    replace: "out.sendAfter(0 as WriteId, from, { type: 'promise', ballot, accepted, claim: 'durable' })",
    why: 'After a crash it would accept an older value, and two could be chosen.',
    ...played('one-proposer'),
  },
  {
    id: 'paxos: promise not kept',
    file: `${PAXOS}/acceptor.ts`,
    find: 'return compareBallots(ballot, promised) >= 0',
    replace: 'return compareBallots(ballot, promised) >= -1e9',
    why: 'A late message of an old proposer would replace the value that was chosen.',
    ...played('promise-survives'),
  },
  {
    id: 'paxos: first value taken instead of that of the highest ballot',
    file: `${PAXOS}/proposer.ts`,
    find: 'if (accepted && (highest === undefined || compareBallots(accepted.ballot, highest.ballot) > 0))',
    replace: 'if (accepted && highest === undefined)',
    why: 'The proposer would put a value that lost in place of the one that was chosen.',
    ...played('highest-ballot-counts'),
  },
  {
    id: 'paxos: proposer prefers its own value',
    file: `${PAXOS}/paxos.ts`,
    find: 'highestAcceptedValue(promises.values()) ?? this.#proposals[0]?.value',
    replace: 'this.#proposals[0]?.value ?? highestAcceptedValue(promises.values())',
    why: 'A value that was chosen would change.',
    ...played('bound-by-a-value'),
  },
  {
    id: 'paxos: acceptances counted over several ballots',
    file: `${PAXOS}/paxos.ts`,
    find: 'compareBallots(attempt.ballot, message.ballot) !== 0\n',
    replace: 'compareBallots(attempt.ballot, message.ballot) > 1e9\n',
    why: 'Half of the nodes for one value and half for another would pass for a majority.',
    ...played('ballot-is-never-used-twice'),
  },
  {
    id: 'paxos: ballot used again after a crash',
    file: `${PAXOS}/paxos.ts`,
    find: "for (const node of this.#others) out.sendAfter(write, node, { type: 'prepare', ballot })",
    replace: "for (const node of this.#others) out.sendNow(node, { type: 'prepare', ballot })",
    why: 'One ballot could have two values, each with acceptances.',
    ...played('ballot-is-never-used-twice'),
  },
  {
    id: 'paxos: half is a majority',
    file: `${PAXOS}/proposer.ts`,
    find: 'return 2 * count > acceptors',
    replace: 'return 2 * count >= acceptors - 1',
    why: 'Both sides of a parted network would decide.',
    ...played('minority-down'),
  },
  {
    id: 'paxos: a quorum needs all acceptors',
    file: `${PAXOS}/proposer.ts`,
    find: 'return 2 * count > acceptors',
    replace: 'return count === acceptors',
    why: 'One node that does not come back would keep the others from deciding.',
    ...played('minority-down'),
  },
  {
    id: 'paxos: refused proposers do not wait',
    file: `${PAXOS}/paxos.ts`,
    find: 'this.#nextMs = atMs + backOffMs(',
    replace: 'this.#nextMs = atMs + 0 * backOffMs(',
    why: 'Two proposers could refuse each other for ever.',
    ...played('duel-ended'),
  },
]
