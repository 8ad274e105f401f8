import type { Mutant } from './mutant.ts'

const STORIES = ['test/server/data-sets/anti-entropy.test.ts']
const SIMULATION = ['test/server/data-sets/data-sets.sim.long.test.ts']
const MACHINE = ['test/server/data-sets/cp-machine.test.ts']

export const DATA_SET_MUTANTS: readonly Mutant[] = [
  {
    id: 'etcd: a watch reads history from its first missing revision',
    file: 'src/platform/engines/etcd/watch.ts',
    find: 'if (needsHistory) break',
    replace: 'needsHistory = false',
    why: 'A deletion in the revision of a compaction would be skipped without an error.',
    tests: ['test/platform/engines/etcd-watch.test.ts'],
  },
  {
    id: 'ap: restarted peers admit a removed member',
    file: 'src/server/cluster/peers/connection/peers.ts',
    find: '() => this.#known.excludeIfNonMember(nodeId),',
    replace: '() => undefined,',
    why: 'A member that was down at its removal acknowledges writes that no other member accepts.',
    tests: ['test/server/cluster/peers.test.ts'],
    title: 'unknown node',
    hangs: true,
  },
  {
    id: 'ap: a tombstone is purged before every member has it',
    file: 'src/server/data-sets/core/ap/anti-entropy.ts',
    find: 'if (includes(common, tombstone) && includesAll(common, tombstone.context))',
    replace: 'if (includes(vector, tombstone))',
    why: 'Every partition with a deletion would end with a transfer of the whole state.',
    tests: STORIES,
  },
  {
    id: 'ap: a restarted member writes under its node id at once',
    file: 'src/server/data-sets/core/ap/anti-entropy.ts',
    find: 'return this.#isDiskConfirmed ? this.#setup.member : this.#setup.runId',
    replace: 'return this.#setup.member',
    why: 'On an older disk, two writes would get one dot, and the replicas would differ for ever.',
    tests: STORIES,
  },
  {
    id: 'ap: a heartbeat ignores the entries of an interrupted transfer',
    file: 'src/server/data-sets/core/ap/anti-entropy.ts',
    find: 'isMerging || this.#state.hasEntriesBeyondVector(peer.member)',
    replace: 'isMerging',
    why: 'A member on an older disk would reuse a dot that a peer holds.',
    tests: STORIES,
  },
  {
    id: 'ap: a full transfer removes nothing',
    file: 'src/server/data-sets/core/ap/inbound-transfer.ts',
    find: 'delta.isFull && delta.isLast ? this',
    replace: 'false ? this',
    why: 'A member that missed a purged tombstone would keep the deleted value for ever.',
    tests: STORIES,
  },
  {
    id: 'ap: the first part of a transfer advances the vector',
    file: 'src/server/data-sets/core/ap/inbound-transfer.ts',
    find: 'delta.isLast && isComplete ? delta.vector',
    replace: 'isComplete ? delta.vector',
    why: 'The writes in the later parts would be lost.',
    tests: SIMULATION,
  },
  {
    id: 'ap: an increment supersedes the totals of other replicas',
    file: 'src/server/data-sets/core/ap/machine.ts',
    find: 'this.#write(update, String(total), own)',
    replace: 'this.#write(update, String(total), siblings)',
    why: 'A counter would lose increments.',
    tests: SIMULATION,
  },
  {
    id: 'ap: a write forgets what its predecessors superseded',
    file: 'src/server/data-sets/core/ap/machine.ts',
    find: 'joined(context, [entry, ...entry.context])',
    replace: 'joined(context, [entry])',
    why: 'A replica that skipped a write would keep the value before it.',
    tests: SIMULATION,
  },
  {
    id: 'cp: a condition is ignored',
    file: 'src/server/data-sets/core/cp/machine.ts',
    find: 'ifVersion !== undefined && ifVersion !== version',
    replace: 'ifVersion === 0 && ifVersion !== version',
    why: 'Compare-and-set would overwrite concurrent writes.',
    tests: SIMULATION,
  },
  {
    id: 'cp: a watch skips trimmed changes',
    file: 'src/server/data-sets/core/cp/machine.ts',
    find: 'if (afterVersion < set.trimmedVersion) return undefined',
    replace: '',
    why: 'A slow watcher would miss changes without an error.',
    tests: MACHINE,
  },
]
