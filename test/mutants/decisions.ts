import type { Mutant } from './mutant.ts'

const TREE = ['test/transaction/decisions.test.ts']

export const DECISION_MUTANTS: readonly Mutant[] = [
  {
    id: 'replicated decision log takes decisions of a former holder',
    file: 'src/transaction/tree/tree-office.ts',
    find: "{ type: 'check', path: this.#holder, version: ANY_VERSION }, ",
    replace: '',
    why: 'One database would commit what another was told to roll back.',
    tests: TREE,
    title: 'gives the next holder',
  },
  {
    id: 'replicated decision log calls a decision refused that it has',
    file: 'src/transaction/tree/tree-office.ts',
    find: "'COORDINATION_NODE_EXISTS')) return true",
    replace: "'COORDINATION_NODE_EXISTS')) return false",
    why: 'One lost answer would cost the office and all its transactions.',
    tests: TREE,
    title: 'commits once',
  },
  {
    id: 'replicated decision log believes what a new session reads',
    file: 'src/transaction/tree/log-tree.ts',
    find: 'if (this.client.session?.id === session) return result',
    replace: 'return result',
    why: 'A decision that a server lacks so far would be taken for a rollback.',
    tests: TREE,
    title: 'takes over nothing',
  },
  {
    id: 'replicated decision log believes a stale read of a saga',
    file: 'src/transaction/tree/tree-saga-log.ts',
    find: ' && round > 0',
    replace: '',
    why: 'Steps of a committed transaction would be cancelled.',
    tests: TREE,
    title: 'does not believe',
  },
  {
    id: 'replicated decision log changes a saga that others have changed',
    file: 'src/transaction/tree/tree-saga-log.ts',
    find: ', { version: node.version }',
    replace: '',
    why: 'Steps would be both confirmed and cancelled.',
    tests: TREE,
    title: 'takes one decision',
  },
  {
    id: 'replicated decision log leaves out an office that changes hands',
    file: 'src/transaction/tree/tree-decisions.ts',
    find: 'if (nodes.includes(undefined)) continue',
    replace: '',
    why: 'Its committed transactions would be rolled back as unknown.',
    tests: TREE,
    title: 'changes hands',
  },
  {
    id: 'replicated decision log is sent more than a packet holds',
    file: 'src/transaction/decision-writer.ts',
    find: 'DECISIONS_MAX = 200',
    replace: 'DECISIONS_MAX = 20_000',
    why: 'After a burst nothing would ever be decided again.',
    tests: TREE,
    title: 'than a packet',
  },
]
