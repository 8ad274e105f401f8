import type { Mutant } from './mutant.ts'

const SCENARIOS = ['test/protocols/consensus/zab/scenarios.golden.test.ts']
const SIMULATION = ['test/protocols/consensus/simulation.sim.long.test.ts']
const FOLDER = 'src/protocols/consensus/zab'

/** Bugs that ZooKeeper has had in recovery, or that a ZAB could have. Those with the simulation are caught by unguided seeds. */
export const ZAB_MUTANTS: readonly Mutant[] = [
  {
    id: 'ZAB: the tail of an old epoch is not truncated',
    file: `${FOLDER}/follower-handler.ts`,
    find: "index === history.at(-1)!.index ? 'DIFF' : 'TRUNC'",
    replace: "'DIFF'",
    why: 'A follower would deliver a transaction that was never committed.',
    tests: SIMULATION,
    title: 'zab swarm',
  },
  {
    id: 'ZAB: NEWLEADER is acknowledged before it is durable',
    file: `${FOLDER}/follower.ts`,
    find: 'if (!state.isHardStateDurable || state.isInstalling) return',
    replace: 'if ((!state.isHardStateDurable && !this.#owesAckLd) || state.isInstalling) return',
    why: 'A crash could lose the history that the leader has committed.',
    tests: SIMULATION,
    title: 'zab swarm',
  },
  {
    id: 'ZAB: histories are ranked by zxid alone',
    file: `${FOLDER}/zxid.ts`,
    find: 'a.currentEpoch - b.currentEpoch ||',
    replace: '',
    why: 'A proposal that a later epoch has discarded could return.',
    tests: SCENARIOS,
    title: 'current epoch outranks the zxid',
  },
  {
    id: 'ZAB: votes are ranked by the accepted epoch',
    file: `${FOLDER}/election.ts`,
    find: 'const { id, group, currentEpoch, lastZxid } = this.#state',
    replace: 'const { id, group, acceptedEpoch: currentEpoch, lastZxid } = this.#state',
    why: 'A node without the committed transactions would be elected again and again.',
    tests: SCENARIOS,
    title: 'accepted epoch does not rank',
  },
  {
    id: 'ZAB: proposals go only to followers that are up to date',
    file: `${FOLDER}/leader.ts`,
    find: '    log.append(entry)\n    this.sendPending(out)',
    replace:
      '    log.append(entry)\n    for (const handler of this.handlers) if (handler.matchIndex === entry.index - 1) handler.sendPending(out)',
    why: 'A follower that is being synchronized would miss proposals.',
    tests: SCENARIOS,
    title: 'proposals before uptodate',
  },
  {
    id: 'ZAB: UPTODATE without a quorum of ACKLD',
    file: `${FOLDER}/leader.ts`,
    find: ' || this.#storedByQuorum() < this.#historyEnd) return',
    replace: ') return',
    why: 'The leader would commit a history that the next one lacks.',
    tests: SIMULATION,
    title: 'zab swarm',
  },
  {
    id: 'ZAB: an epoch is used again',
    file: `${FOLDER}/leader.ts`,
    find: '    this.#highestAccepted = Math.max(this.#highestAccepted, acceptedEpoch)\n',
    replace: '',
    why: 'A leader would propose an epoch that another one has proposed.',
    tests: SCENARIOS,
    title: 'epoch is never reused',
  },
  {
    id: 'ZAB: proposals between NEWLEADER and UPTODATE are dropped',
    file: `${FOLDER}/follower.ts`,
    find: "else if (message.type === 'PROPOSE') this.#propose(message, out)",
    replace:
      "else if (message.type === 'PROPOSE') {\n      if (this.#phase === 'broadcast' || message.entries[0]!.index <= message.commitIndex) this.#propose(message, out)\n    }",
    why: 'A follower would begin to serve with a gap in its history.',
    tests: SCENARIOS,
    title: 'proposals before uptodate',
  },
  {
    id: 'ZAB: DIFF from a log with a hole',
    file: `${FOLDER}/follower-handler.ts`,
    find: '        this.#state.readLog(this.#nextIndex, log.memoryIndex - 1, out)\n        return',
    replace: '        this.#nextIndex = log.memoryIndex\n        continue',
    why: 'The transactions that are only on disk would never reach a follower.',
    tests: SCENARIOS,
    title: 'diff from disk',
  },
  {
    id: 'ZAB: NEWLEADER is accepted before its history',
    file: `${FOLDER}/follower.ts`,
    find: 'if (this.#state.log.lastIndex < index) {',
    replace: 'if (index < 0) {',
    why: 'A node with the latest epoch but without the committed transactions would win the next election.',
    tests: SCENARIOS,
    title: 'newleader without its history',
  },
  {
    id: 'ZAB: the accepted epoch is not written',
    file: `${FOLDER}/zab-state.ts`,
    find: 'this.#acceptedEpoch = epoch\n    this.hardStateChanged()',
    replace: 'this.#acceptedEpoch = epoch',
    why: 'After a crash a node could promise one epoch to two leaders.',
    tests: SIMULATION,
    title: 'zab swarm',
  },
  {
    id: 'ZAB: a node without a quorum offers its history',
    file: 'src/protocols/consensus/zab/election.ts',
    find: 'isCutOff || clock',
    replace: 'clock',
    why: 'A node that only one other can reach would win every election.',
    tests: ['test/protocols/consensus/slow-conditions.sim.test.ts'],
    title: 'blocks no election',
  },
]
